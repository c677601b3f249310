# What both sites have in common. en.yml and zh-CN.yml have the rest.
site_name: Redlatch
copyright: Apache License 2.0

docs_dir: docs
site_dir: site
use_directory_urls: false

theme:
  font: false # no fonts from other hosts
  icon: {logo: lucide/lock}
  features: [navigation.sections, navigation.top, navigation.footer, content.code.copy, search.highlight]
  palette:
    - media: "(prefers-color-scheme: light)"
      scheme: default
      toggle: {icon: lucide/moon, name: Dark}
    - media: "(prefers-color-scheme: dark)"
      scheme: slate
      toggle: {icon: lucide/sun, name: Light}

extra:
  generator: false
  social: # not repo_url, which would ask GitHub for the number of stars on each page
    - {icon: fontawesome/brands/github, link: "https://github.com/redlatch/redlatch"}

plugins:
  - search

extra_css: [assets/site.css]

markdown_extensions:
  - tables
  - attr_list
  - footnotes
  - toc:
      permalink: true
      slugify: !!python/object/apply:pymdownx.slugs.slugify # as GitHub does
        kwds: {case: lower}
  - pymdownx.highlight:
      pygments_lang_class: true
  - pymdownx.superfences:
      custom_fences:
        - name: mermaid
          class: mermaid
          format: !!python/name:pymdownx.superfences.fence_code_format
