# Cases for `promtool test rules`, with one sample every 30 s.
# The instance "bad" has the fault. The others have similar but harmless symptoms.
rule_files: [../../../doc/examples/alerts.yml]
evaluation_interval: 30s
tests:
  - name: a node is down, another one restarts
    interval: 30s
    input_series:
      - {series: 'up{job="slipring", instance="bad"}', values: 1 1 0x6 1x4}
      - {series: 'up{job="slipring", instance="restart"}', values: 1 1 1 0 0 1x8}
      - {series: 'up{job="other", instance="other"}', values: 0x12}
    promql_expr_test:
      - expr: &firing 'sum without (alertstate, severity, job, reason) (ALERTS{alertstate="firing"})'
        eval_time: 90s
        exp_samples: []
      - expr: *firing
        eval_time: 2m
        exp_samples: [{labels: '{alertname="SlipringNodeDown", instance="bad"}', value: 1}]
      - {expr: *firing, eval_time: 5m, exp_samples: []}

  - name: all nodes report the same dead member
    interval: 30s
    input_series:
      - {series: 'slipring_peer_state{instance="a", peer="bad", state="dead"}', values: 0 1x6}
      - {series: 'slipring_peer_state{instance="b", peer="bad", state="dead"}', values: 0 1x6}
      - {series: 'slipring_peer_state{instance="a", peer="b", state="dead"}', values: 0x7}
      - {series: 'slipring_peer_state{instance="a", peer="gone", state="left"}', values: 1x7}
    promql_expr_test:
      - {expr: *firing, eval_time: 30s, exp_samples: []}
      - expr: *firing
        eval_time: 1m
        exp_samples: [{labels: '{alertname="SlipringMemberDead", peer="bad"}', value: 1}]

  - name: a node stays unready
    interval: 30s
    input_series:
      - {series: 'slipring_ready{instance="bad"}', values: 0x12}
      - {series: 'slipring_ready{instance="joins"}', values: 0x7 1x4}
    promql_expr_test:
      - {expr: *firing, eval_time: 3m, exp_samples: []}
      - expr: *firing
        eval_time: 5m
        exp_samples: [{labels: '{alertname="SlipringNodeNotReady", instance="bad"}', value: 1}]

  - name: a node is cut off; a node without replication needs no lease
    interval: 30s
    input_series:
      - {series: 'slipring_copies_lease_held{instance="bad"}', values: 1 0x4}
      - {series: 'slipring_copies_led_slots{instance="bad"}', values: 5000x5}
      - {series: 'slipring_copies_state{instance="bad", state="kept"}', values: 1x5}
      - {series: 'slipring_copies_lease_held{instance="single"}', values: 0x5}
      - {series: 'slipring_copies_led_slots{instance="single"}', values: 5000x5}
      - {series: 'slipring_copies_state{instance="single", state="kept"}', values: 0x5}
    promql_expr_test:
      - {expr: *firing, eval_time: 30s, exp_samples: []}
      - expr: *firing
        eval_time: 1m
        exp_samples: [{labels: '{alertname="SlipringNoMajority", instance="bad"}', value: 1}]

  - name: a worker is stalled until its node restarts
    interval: 30s
    input_series:
      - {series: 'slipring_worker_stalled{instance="bad", worker="0"}', values: 0x16}
      - {series: 'slipring_worker_stalled{instance="bad", worker="1"}', values: 0 0 1 0x13}
    promql_expr_test:
      - {expr: *firing, eval_time: 30s, exp_samples: []}
      - expr: *firing
        eval_time: 2m
        exp_samples: [{labels: '{alertname="SlipringWorkerStalled", instance="bad", worker="1"}', value: 1}]
      - {expr: *firing, eval_time: 7m, exp_samples: []}

  - name: a worker's receive queue is stalled until its node restarts
    interval: 30s
    input_series:
      - {series: 'slipring_worker_deaf{instance="bad", worker="0"}', values: 0x16}
      - {series: 'slipring_worker_deaf{instance="bad", worker="1"}', values: 0 0 1 0x13}
    promql_expr_test:
      - {expr: *firing, eval_time: 30s, exp_samples: []}
      - expr: *firing
        eval_time: 2m
        exp_samples: [{labels: '{alertname="SlipringWorkerDeaf", instance="bad", worker="1"}', value: 1}]
      - {expr: *firing, eval_time: 7m, exp_samples: []}

  - name: a spare port has no link for three minutes, and another one for a moment
    interval: 30s
    input_series:
      - {series: 'slipring_interface_link_up{instance="bad", interface="eth1"}', values: 1 0 1x14}
      - {series: 'slipring_interface_link_up{instance="bad", interface="eth2"}', values: 1 0x5 1x9}
    promql_expr_test:
      - {expr: *firing, eval_time: 1m, exp_samples: []}
      - expr: *firing
        eval_time: 2m
        exp_samples: [{labels: '{alertname="SlipringLinkDown", instance="bad", interface="eth2"}', value: 1}]
      - {expr: *firing, eval_time: 5m, exp_samples: []}

  - name: hits fall after an hour
    interval: 30s
    input_series:
      - {series: 'slipring_cmd_get_total{instance="bad", worker="0"}', values: 0+1000x181}
      - {series: 'slipring_get_hits_total{instance="bad", worker="0"}', values: 0+900x120 108500+500x60}
      - {series: 'slipring_store_evictions_total{instance="bad", worker="0"}', values: 0x120 50+50x60}
      - {series: 'slipring_cmd_get_total{instance="not-evicting", worker="0"}', values: 0+1000x181}
      - {series: 'slipring_get_hits_total{instance="not-evicting", worker="0"}', values: 0+900x120 108500+500x60}
      - {series: 'slipring_store_evictions_total{instance="not-evicting", worker="0"}', values: 0x181}
      - {series: 'slipring_cmd_get_total{instance="always-low", worker="0"}', values: 0+1000x181}
      - {series: 'slipring_get_hits_total{instance="always-low", worker="0"}', values: 0+500x181}
      - {series: 'slipring_store_evictions_total{instance="always-low", worker="0"}', values: 0+50x181}
    promql_expr_test:
      - {expr: *firing, eval_time: 65m, exp_samples: []}
      - expr: *firing
        eval_time: 75m
        exp_samples: [{labels: '{alertname="SlipringHitRatioFalling", instance="bad"}', value: 1}]

  - name: a node lacks the key
    interval: 30s
    input_series:
      - {series: 'slipring_cluster_refused_packets_total{instance="bad", reason="key_unknown"}', values: 0+100x12}
      - {series: 'slipring_cluster_refused_packets_total{instance="once", reason="key_unknown"}', values: 0 0 5x10}
      - {series: 'slipring_cluster_refused_packets_total{instance="doubled", reason="replayed"}', values: 0+9x12}
    promql_expr_test:
      - {expr: *firing, eval_time: 2m, exp_samples: []}
      - expr: *firing
        eval_time: 4m
        exp_samples: [{labels: '{alertname="SlipringUnknownClusterKey", instance="bad"}', value: 1}]

  - name: one cluster stays under-replicated, another finishes its resync
    interval: 30s
    input_series:
      - {series: 'slipring_copies_short_slots{instance="a", cluster="bad"}', values: 900x22}
      - {series: 'slipring_copies_short_slots{instance="b", cluster="bad"}', values: 900x22}
      - {series: 'slipring_copies_short_slots{instance="c", cluster="fills"}', values: 900x16 0x5}
      - {series: 'slipring_copies_short_slots{instance="d", cluster="full"}', values: 0x22}
      - {series: 'slipring_copies_reconciling{instance="d", cluster="full"}', values: 1x22}
    promql_expr_test:
      - {expr: *firing, eval_time: 8m, exp_samples: []}
      - expr: *firing
        eval_time: 10m
        exp_samples: [{labels: '{alertname="SlipringReplicasMissing", cluster="bad"}', value: 1},
                      {labels: '{alertname="SlipringReplicasMissing", cluster="full"}', value: 1}]

  - name: replication is configured but not active
    interval: 30s
    input_series:
      - {series: 'slipring_copies_state{instance="a", cluster="bad", state="waiting"}', values: 1x22}
      - {series: 'slipring_copies_state{instance="b", cluster="single", state="none"}', values: 1x22}
    promql_expr_test:
      - {expr: *firing, eval_time: 8m, exp_samples: []}
      - expr: *firing
        eval_time: 10m
        exp_samples: [{labels: '{alertname="SlipringCopiesWaiting", cluster="bad"}', value: 1}]

  - name: slots lose their keys
    interval: 30s
    input_series:
      - {series: 'slipring_cluster_slots_emptied_total{instance="a"}', values: 7x3 90x40}
    promql_expr_test:
      - {expr: *firing, eval_time: 1m, exp_samples: []}
      - {expr: *firing, eval_time: 2m, exp_samples: [{labels: '{alertname="SlipringKeysLost"}', value: 1}]}
      - {expr: *firing, eval_time: 20m, exp_samples: []}

  - name: one worker is full
    interval: 30s
    input_series:
      - {series: 'slipring_store_active_bytes{instance="bad", worker="0"}', values: 88x32}
      - {series: 'slipring_store_table_bytes{instance="bad", worker="0"}', values: 10x32}
      - {series: 'slipring_store_budget_bytes{instance="bad", worker="0"}', values: 100x32}
      - {series: 'slipring_store_active_bytes{instance="bad", worker="1"}', values: 20x32}
      - {series: 'slipring_store_table_bytes{instance="bad", worker="1"}', values: 10x32}
      - {series: 'slipring_store_budget_bytes{instance="bad", worker="1"}', values: 100x32}
      - {series: 'slipring_store_active_bytes{instance="roomy", worker="0"}', values: 70x32}
      - {series: 'slipring_store_table_bytes{instance="roomy", worker="0"}', values: 10x32}
      - {series: 'slipring_store_budget_bytes{instance="roomy", worker="0"}', values: 100x32}
    promql_expr_test:
      - {expr: *firing, eval_time: 10m, exp_samples: []}
      - expr: *firing
        eval_time: 15m
        exp_samples: [{labels: '{alertname="SlipringMemoryFull", instance="bad"}', value: 1}]

  - name: a table is full
    interval: 30s
    input_series:
      - {series: 'slipring_store_evictions_table_full_total{instance="evicts", worker="0"}', values: 0 0 1x30}
      - {series: 'slipring_store_evictions_table_full_total{instance="earlier", worker="0"}', values: 7x32}
      - {series: 'slipring_store_refused_table_full_total{instance="refuses", worker="0"}', values: 0 0 1x30}
      - {series: 'slipring_store_tables_full{instance="replica", worker="0"}', values: 0 0 1x4 0x25}
    promql_expr_test:
      - {expr: *firing, eval_time: 30s, exp_samples: []}
      - expr: *firing
        eval_time: 2m
        exp_samples:
          - {labels: '{alertname="SlipringTableFull", instance="evicts"}', value: 1}
          - {labels: '{alertname="SlipringTableFull", instance="refuses"}', value: 1}
          - {labels: '{alertname="SlipringTableFull", instance="replica"}', value: 1}
      - {expr: *firing, eval_time: 15m, exp_samples: []}

  - name: writes are refused for lack of memory
    interval: 30s
    input_series:
      - {series: 'slipring_store_refused_memory_total{instance="bad", worker="0"}', values: 0+9x12}
      - {series: 'slipring_store_refused_retired_total{instance="bad", worker="0"}', values: 0x12}
      - {series: 'slipring_store_refused_full_total{instance="full", worker="0"}', values: 0+9x12}
      - {series: 'slipring_store_refused_memory_total{instance="once", worker="0"}', values: 0 0 5x10}
      - {series: 'slipring_store_refused_retired_total{instance="once", worker="0"}', values: 0x12}
    promql_expr_test:
      - {expr: *firing, eval_time: 2m, exp_samples: []}
      - expr: *firing
        eval_time: 4m
        exp_samples:
          - {labels: '{alertname="SlipringWritesRefused", instance="bad"}', value: 1}
          - {labels: '{alertname="SlipringWritesRefused", instance="full"}', value: 1}

  - name: one command is refused for a limit
    interval: 30s
    input_series:
      - {series: 'slipring_limit_refusals_total{instance="bad", worker="0"}', values: 0 0 1x30}
      - {series: 'slipring_limit_refusals_total{instance="earlier", worker="0"}', values: 7x32}
      - {series: 'slipring_limit_refusals_total{instance="web", worker="0"}', values: 0x32}
      - {series: 'slipring_http_limit_refusals_total{instance="earlier"}', values: 3x32}
      - {series: 'slipring_http_limit_refusals_total{instance="web"}', values: 0 0 1x30}
    promql_expr_test:
      - {expr: *firing, eval_time: 30s, exp_samples: []}
      - expr: *firing
        eval_time: 1m
        exp_samples:
          - {labels: '{alertname="SlipringLimitReached", instance="bad"}', value: 1}
          - {labels: '{alertname="SlipringLimitReached", instance="web"}', value: 1}
      - {expr: *firing, eval_time: 12m, exp_samples: []}

  - name: a disk stays full, and another one recovers
    interval: 30s
    input_series:
      - {series: 'slipring_persistence_failed{instance="bad"}', values: 0 1x10}
      - {series: 'slipring_persistence_failed{instance="once"}', values: 0 1 0x9}
    promql_expr_test:
      - {expr: *firing, eval_time: 1m, exp_samples: []}
      - expr: *firing
        eval_time: 3m
        exp_samples: [{labels: '{alertname="SlipringPersistenceFailed", instance="bad"}', value: 1}]

  - name: slots wait for a disk, and others wake at once
    interval: 30s
    input_series:
      - {series: 'slipring_cluster_dormant_slots{instance="a", cluster="bad"}', values: 0 5000x10}
      - {series: 'slipring_cluster_dormant_slots{instance="b", cluster="restart"}', values: 0 16384 0x9}
    promql_expr_test:
      - {expr: *firing, eval_time: 1m, exp_samples: []}
      - expr: *firing
        eval_time: 3m
        exp_samples: [{labels: '{alertname="SlipringSlotsDormant", cluster="bad"}', value: 1}]

  - name: two histories meet, and elsewhere an empty node yields at once
    interval: 30s
    input_series:
      - {series: 'slipring_cluster_rival_nodes{instance="a", cluster="bad"}', values: 0 2x10}
      - {series: 'slipring_cluster_rival_nodes{instance="b", cluster="brief"}', values: 0 1 0x9}
    promql_expr_test:
      - {expr: *firing, eval_time: 1m, exp_samples: []}
      - expr: *firing
        eval_time: 3m
        exp_samples: [{labels: '{alertname="SlipringTwoHistories", cluster="bad"}', value: 1}]

  - name: a long outage ends with a rollback, and another one without
    interval: 30s
    input_series:
      - {series: 'slipring_cluster_slots_rolled_back_total{instance="a", cluster="bad"}', values: 7x3 _x56 90x70}
      - {series: 'slipring_cluster_slots_rolled_back_total{instance="b", cluster="clean"}', values: 7x3 _x56 7x70}
    promql_expr_test:
      - {expr: *firing, eval_time: 29m, exp_samples: []}
      - expr: *firing
        eval_time: 31m
        exp_samples: [{labels: '{alertname="SlipringSlotsRolledBack", cluster="bad"}', value: 1}]
      - {expr: *firing, eval_time: 46m, exp_samples: []}

  - name: all nodes restart, and count the loss before they are scraped
    interval: 30s
    input_series:
      # "again" had the same count before its restart, and "late" was down for longer than the alert looks back.
      - {series: 'slipring_cluster_slots_emptied_total{instance="a", cluster="again"}', values: 16384x130}
      - {series: 'process_start_time_seconds{instance="a", cluster="again"}', values: -5000x59 1790x70}
      - {series: 'slipring_cluster_slots_emptied_total{instance="b", cluster="late"}', values: 0x3 _x56 16384x70}
      - {series: 'process_start_time_seconds{instance="b", cluster="late"}', values: -5000x3 _x56 1790x70}
      - {series: 'slipring_cluster_slots_emptied_total{instance="c", cluster="founded"}', values: _x60 0x70}
      - {series: 'process_start_time_seconds{instance="c", cluster="founded"}', values: _x60 1790x70}
    promql_expr_test:
      - {expr: *firing, eval_time: 29m, exp_samples: []}
      - expr: *firing
        eval_time: 31m
        exp_samples:
          - {labels: '{alertname="SlipringKeysLost", cluster="again"}', value: 1}
          - {labels: '{alertname="SlipringKeysLost", cluster="late"}', value: 1}
      - {expr: *firing, eval_time: 46m, exp_samples: []}
