# Herald's image: Debian's C and C++ libraries, nft, Node.js, and Herald. It has no shell.
# `make image` collects the files and builds it (scripts/image).
FROM scratch
# An update of Herald changes only the last layer.
ADD debian.tar /
COPY node/ /
COPY herald/ /opt/herald/
# More than two arenas of glibc cost 3.5 MB and have no advantage here (docs/contributing/decisions/0008-memory.md).
ENV PATH=/usr/local/bin:/usr/sbin MALLOC_ARENA_MAX=2
LABEL org.opencontainers.image.description="Bare-metal LoadBalancer for Kubernetes: controller and speaker" \
      org.opencontainers.image.licenses=Apache-2.0
USER 65534:65534
ENTRYPOINT ["/usr/local/bin/node"]
# Without arguments, the image prints its name and version.
CMD ["/opt/herald/controller.mjs", "--version"]
