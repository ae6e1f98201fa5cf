# The pages in docs/ as a web site: `make site`. GitHub's workflow publishes one for each version.
site_name: Herald
repo_url: !ENV [REPOSITORY_URL, null]
strict: true
theme:
  name: material
  # The default fonts come from another host.
  font: false
  logo: images/icon.svg
  favicon: images/icon.svg
  features: [navigation.indexes, navigation.footer, content.code.copy, search.highlight]
  palette:
    - media: "(prefers-color-scheme: light)"
      scheme: default
      toggle: {icon: material/weather-night, name: Use dark colors}
    - media: "(prefers-color-scheme: dark)"
      scheme: slate
      toggle: {icon: material/weather-sunny, name: Use light colors}
extra_css: [site.css]
# docs/.nav.yml has the order of the pages.
plugins: [search, awesome-nav]
extra:
  version: {provider: mike}
validation:
  links: {anchors: warn, unrecognized_links: warn}
markdown_extensions:
  # GitHub and our pages indent what belongs to a numbered step by three spaces.
  - mdx_truly_sane_lists: {nested_indent: 3}
  # GitHub draws the same diagrams. On a page that has one, the theme loads Mermaid from unpkg.com.
  - pymdownx.superfences:
      custom_fences:
        - name: mermaid
          class: mermaid
          format: !!python/name:pymdownx.superfences.fence_code_format
