//! Runs the campaigns. Each seed generates one plan, which runs together with its variations.
//!
//! `scenarios.rs` samples every campaign. These tests of the second tier run each on enough seeds to reach the states that it must cover.

use std::sync::LazyLock;

use retrial::{Summary, campaigns, check_campaign};

use crate::hunt::{assert_not_vacuous, campaign};

#[test]
fn no_campaign_is_left_out() {
    let names = campaigns().into_iter();
    let missing: Vec<_> = names.filter(|name| SWEEPS.iter().all(|(own, _)| own != name)).collect();
    assert!(missing.is_empty(), "add {missing:?} to the table in {}", file!());
}

macro_rules! campaigns {
    ($($test:ident: $campaign:literal $seeds:literal;)+) => {
        /// The long run of each campaign, shared between its own test and the test of the coverage points.
        pub static SWEEPS: [(&str, LazyLock<Summary>); [$($campaign),+].len()] =
            [$(($campaign, LazyLock::new(|| check_campaign($campaign, 0..$seeds)))),+];

        $(#[test]
        #[ignore = "long campaign"]
        fn $test() {
            let (_, summary) = SWEEPS.iter().find(|(name, _)| *name == $campaign).unwrap();
            assert_not_vacuous(campaign($campaign), summary);
        })+
    };
}

// The name of the test, the campaign, and its number of seeds.
campaigns! {
    safe_settings_keep_their_guarantees: "delivery" 250;
    acknowledged_records_survive_broker_failures: "replication" 100;
    acknowledged_records_survive_in_a_small_cluster: "replication-small" 30;
    acknowledged_records_survive_an_isolated_follower: "replication-isolated-follower" 30;
    acknowledged_records_survive_the_crash_of_a_new_leader: "replication-elected" 30;
    acknowledged_records_survive_a_late_alter_partition_response: "replication-isr-response" 30;
    acknowledged_records_survive_a_lost_disk: "replication-isr-request" 40;
    a_cluster_heals_after_unclean_elections: "replication-unclean" 30;
    acknowledged_records_survive_one_power_loss: "disks" 50;
    synced_records_survive_a_cluster_wide_power_loss: "disks-all" 40;
    replicas_agree_after_all_machines_lose_power: "disks-unsynced" 40;
    synced_records_survive_a_power_loss_during_truncation: "disks-truncated" 40;
    committed_metadata_survives_controller_failures: "quorum" 50;
    committed_metadata_survives_figure_8: "quorum-figure-8" 30;
    nodes_catch_up_from_snapshots: "quorum-snapshots" 15;
    idempotent_producers_write_each_record_once_and_in_order: "producers" 50;
    a_new_partition_keeps_the_order_of_sends: "new-partitions" 40;
    transactions_are_atomic_and_pipelines_exactly_once: "transactions" 50;
    overlapping_transactions_stay_atomic_in_small_compacted_logs: "transactions-crowded" 30;
    transactions_stay_atomic_when_a_producer_is_forgotten: "transactions-forgotten-producer" 30;
    transactions_stay_atomic_with_a_late_producer: "transactions-late-producer" 30;
    transactions_stay_atomic_with_a_late_batch: "transactions-late-batch" 30;
    transactions_stay_atomic_with_a_late_end_txn: "transactions-late-end" 30;
    pipelines_stay_exactly_once_with_a_late_member: "transactions-late-member" 30;
    clients_keep_their_guarantees_while_topics_change: "maintenance" 60;
    topics_change_while_brokers_are_down: "maintenance-crashes" 40;
    groups_keep_their_guarantees_while_members_come_and_go: "groups" 70;
    cooperative_members_never_share_a_partition: "members-cooperative" 30;
    a_group_settles_although_members_crash_while_they_join: "members-dying" 30;
    auto_commit_loses_nothing_of_busy_members: "members-busy" 30;
    offsets_stored_after_a_rebalance_do_no_harm: "members-storing" 50;
    an_idle_group_keeps_its_offsets: "members-idle" 30;
    a_group_skips_nothing_after_an_unclean_election: "members-truncated" 50;
    share_groups_keep_queue_semantics: "queues" 30;
    records_survive_under_stress: "stress-replication" 30;
    send_results_are_accurate_under_stress: "stress-producers" 30;
    cleanup_removes_only_what_it_may_under_stress: "stress-cleanup" 30;
    transactions_stay_atomic_under_stress: "stress-transactions" 30;
    zombie_producers_are_fenced_under_stress: "stress-zombies" 30;
    late_requests_do_no_harm_under_stress: "stress-late-requests" 30;
    pipelines_stay_exactly_once_while_members_stall: "stress-pipeline-stalls" 20;
    pipelines_stay_exactly_once_under_stress: "stress-pipelines" 30;
    groups_process_every_record_under_stress: "stress-groups" 30;
    classic_groups_process_every_record_under_stress: "stress-classic-groups" 30;
    share_groups_process_every_record_under_stress: "stress-queues" 30;
    metadata_survives_under_stress: "stress-quorum" 30;
}
