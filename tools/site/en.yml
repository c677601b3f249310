INHERIT: ../common.yml
site_description: A distributed lock for Go that shares its locks with Java services on Redisson

theme:
  language: en

extra:
  alternate:
    - {name: English, lang: en, link: index.html}
    - {name: 简体中文, lang: zh-CN, link: zh-CN/index.html}

nav:
  - Guide:
      - Home: index.md
      - getting-started.md
      - which-lock.md
      - contexts.md
      - how-it-works.md
      - transactions.md
      - production.md
  - Reference:
      - Writing code:
          - tasks.md
          - recipes.md
          - fencing.md
          - layers.md
          - semaphores.md
          - tickets.md
          - unit-tests.md
      - Migrating:
          - migration-java.md
          - java-jobs.md
          - same-lock.md
          - codecs.md
          - java-reference.md
          - compatibility.md
          - migration-go.md
      - Operating:
          - connecting.md
          - operations.md
          - maintenance.md
          - managed-services.md
          - monitoring.md
          - upgrading.md
      - Solving problems:
          - troubleshooting.md
          - busy-locks.md
          - tool.md
      - Specifications:
          - guarantees.md
          - two-owners.md
          - settings.md
          - benchmarks.md
  - For contributors:
      - contributing/setup.md
      - contributing/tour.md
      - contributing/glossary.md
      - contributing/core.md
      - contributing/packages.md
      - contributing/changes.md
      - contributing/testing.md
      - contributing/promises.md
      - contributing/failover.md
      - contributing/masters.md
      - contributing/replication.md
      - contributing/turns.md
      - contributing/overload.md
      - contributing/wire-protocol.md
      - contributing/multi-locks.md
      - contributing/grouped-locks.md
      - contributing/documentation.md
      - contributing/releasing.md
