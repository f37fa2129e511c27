# Alert rules for Prometheus. MONITORING.md says how to load them, and RUNBOOK.md has a section for each alert.
# They expect the job name "slipring". With several clusters, give the targets of each a label "cluster".
groups:
  - name: slipring
    rules:
      # With less than one read a second the ratio says nothing.
      - record: slipring:hit_ratio:rate5m
        expr: sum without (worker) (rate(slipring_get_hits_total[5m])) / (sum without (worker) (rate(slipring_cmd_get_total[5m])) >= 1)

      - alert: SlipringNodeDown
        expr: up{job="slipring"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Prometheus gets no metrics from {{ $labels.instance }}."
          runbook: "doc/operate/RUNBOOK.md#slipringnodedown"

      - alert: SlipringMemberDead
        expr: count by (job, cluster, peer) (slipring_peer_state{state="dead"} == 1)
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "Other nodes of the cluster have declared {{ $labels.peer }} dead."
          runbook: "doc/operate/RUNBOOK.md#slipringmemberdead"

      - alert: SlipringNodeNotReady
        expr: slipring_ready == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is not ready for clients."
          runbook: "doc/operate/RUNBOOK.md#slipringnodenotready"

      - alert: SlipringNoMajority
        expr: slipring_copies_lease_held == 0 and slipring_copies_led_slots > 0 and ignoring (state) slipring_copies_state{state="kept"} == 1
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot reach a majority of the cluster and refuses requests."
          runbook: "doc/operate/RUNBOOK.md#slipringnomajority"

      # A node without any link may not be reachable at all; SlipringNodeDown reports that.
      - alert: SlipringLinkDown
        expr: slipring_interface_link_up == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Interface {{ $labels.interface }} of {{ $labels.instance }} has no link."
          runbook: "doc/operate/RUNBOOK.md#slipringlinkdown"

      # systemd restarts such a node within seconds, so one sample is enough for these two.
      - alert: SlipringWorkerStalled
        expr: max_over_time(slipring_worker_stalled[5m]) == 1
        labels: {severity: critical}
        annotations:
          summary: "Worker {{ $labels.worker }} of {{ $labels.instance }} stopped polling its card."
          runbook: "doc/operate/RUNBOOK.md#slipringworkerstalled"

      - alert: SlipringWorkerDeaf
        expr: max_over_time(slipring_worker_deaf[5m]) == 1
        labels: {severity: critical}
        annotations:
          summary: "Worker {{ $labels.worker }} of {{ $labels.instance }} has a stalled receive queue."
          runbook: "doc/operate/RUNBOOK.md#slipringworkerdeaf"

      - alert: SlipringHitRatioFalling
        expr: >-
          slipring:hit_ratio:rate5m < avg_over_time(slipring:hit_ratio:rate5m[6h] offset 30m) - 0.1
          and sum without (worker) (rate(slipring_store_evictions_total[5m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} evicts items, and its hit ratio has fallen by more than 10 points."
          runbook: "doc/operate/RUNBOOK.md#slipringhitratiofalling"

      - alert: SlipringUnknownClusterKey
        expr: rate(slipring_cluster_refused_packets_total{reason="key_unknown"}[2m]) > 0
        for: 3m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} receives packets encrypted with an unknown cluster key."
          runbook: "doc/operate/RUNBOOK.md#slipringunknownclusterkey"

      - alert: SlipringReplicasMissing
        expr: max by (job, cluster) (slipring_copies_short_slots > 0 or slipring_copies_reconciling > 0)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Some keys have fewer copies than cluster.replication_factor."
          runbook: "doc/operate/RUNBOOK.md#slipringreplicasmissing"

      - alert: SlipringCopiesWaiting
        expr: max by (job, cluster) (slipring_copies_state{state="waiting"}) == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Replication is configured but not active: each key has one copy."
          runbook: "doc/operate/RUNBOOK.md#slipringcopieswaiting"

      # increase() misses what a node counts before its first scrape, as after a restart of the whole cluster.
      - alert: SlipringKeysLost
        expr: >-
          max by (job, cluster) (
            increase(slipring_cluster_slots_emptied_total[15m]) > 0
            or (slipring_cluster_slots_emptied_total > 0 and time() - process_start_time_seconds < 900)
          )
        labels: {severity: critical}
        annotations:
          summary: "Keys were lost because all their replicas died or restarted."
          runbook: "doc/operate/RUNBOOK.md#slipringkeyslost"

      # Many caches are meant to be full, so this one wakes nobody.
      - alert: SlipringMemoryFull
        expr: max without (worker) ((slipring_store_active_bytes + slipring_store_table_bytes) / slipring_store_budget_bytes) > 0.9
        for: 15m
        labels: {severity: info}
        annotations:
          summary: "{{ $labels.instance }} has filled its memory. New items cause evictions."
          runbook: "doc/operate/RUNBOOK.md#slipringmemoryfull"

      - alert: SlipringTableFull
        expr: >-
          sum without (worker) (increase(slipring_store_evictions_table_full_total[10m])) > 0
          or sum without (worker) (increase(slipring_store_refused_table_full_total[10m])) > 0
          or sum without (worker) (slipring_store_tables_full) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has free memory, but a full hash table. See expected_item_size and items_max."
          runbook: "doc/operate/RUNBOOK.md#slipringtablefull"

      - alert: SlipringWritesRefused
        expr: >-
          sum without (worker) (rate(slipring_store_refused_memory_total[2m])
          + rate(slipring_store_refused_retired_total[2m])) > 0
          or sum without (worker) (rate(slipring_store_refused_full_total[2m])) > 0
        for: 3m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} refuses writes for lack of memory."
          runbook: "doc/operate/RUNBOOK.md#slipringwritesrefused"

      # Clients may swallow such an error, and a job that is refused once is refused for ever.
      - alert: SlipringLimitReached
        expr: >-
          sum without (worker) (increase(slipring_limit_refusals_total[10m])) > 0
          or increase(slipring_http_limit_refusals_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has refused clients for a limit."
          runbook: "doc/operate/RUNBOOK.md#slipringlimitreached"

      - alert: SlipringPersistenceFailed
        expr: slipring_persistence_failed == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot write its data to disk."
          runbook: "doc/operate/RUNBOOK.md#slipringpersistencefailed"

      - alert: SlipringSlotsDormant
        expr: max by (job, cluster) (slipring_cluster_dormant_slots) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Some keys are not served, because their slots wait for a node's disk."
          runbook: "doc/operate/RUNBOOK.md#slipringslotsdormant"

      - alert: SlipringTwoHistories
        expr: max by (job, cluster) (slipring_cluster_rival_nodes) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Nodes have different histories of the cluster, and wait until one is chosen."
          runbook: "doc/operate/RUNBOOK.md#slipringtwohistories"

      # The count survives restarts. It is compared across the outage, which increase() would not span.
      - alert: SlipringSlotsRolledBack
        expr: >-
          max by (job, cluster) (slipring_cluster_slots_rolled_back_total)
          > max by (job, cluster) (last_over_time(slipring_cluster_slots_rolled_back_total[1d] offset 15m))
        labels: {severity: critical}
        annotations:
          summary: "Slots returned to an earlier state. Their last writes may be lost, including deletes."
          runbook: "doc/operate/RUNBOOK.md#slipringslotsrolledback"
