# Checks the links of README.md and the other pages outside docs/. `make site` discards this build.
INHERIT: ../mkdocs.yml
docs_dir: ..
exclude_docs: |
  /*
  !/*.md
  !/charts/
  !/docs/
plugins: []
