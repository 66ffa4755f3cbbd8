//! Properties that hold for any sequence of events.

use proptest::{prelude::*, sample::Index};

use super::simulation::{KINDS, NAMES, Op, Simulation, Write};

fn op() -> impl Strategy<Value = Op> {
    let write = prop_oneof![Just(Write::Create), Just(Write::Change), Just(Write::Delete)];
    prop_oneof![
        4 => (any::<Index>(), proptest::option::weighted(0.6, 0..4_u8), any::<bool>())
            .prop_map(|(of, content, asked)| Op::SetDesired(of, content, asked)),
        1 => any::<u32>().prop_map(Op::Reconnect),
        3 => (any::<Index>(), write).prop_map(|(of, write)| Op::ForeignWrite(of, write)),
        6 => Just(Op::DeliverDesired),
        6 => any::<Index>().prop_map(Op::DeliverEvent),
        1 => any::<Index>().prop_map(Op::Relist),
        6 => proptest::bool::weighted(0.1).prop_map(|fails| Op::Step { fails }),
        6 => any::<Index>().prop_map(Op::Finish),
        2 => (0..3_000_u64).prop_map(Op::Wait),
    ]
}

/// Runs the future with a clock that only the test advances.
fn with_paused_time<T>(of: impl Future<Output = T>) -> T {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_time()
        .start_paused(true)
        .build()
        .expect("a runtime without IO always starts");
    runtime.block_on(of)
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 1000, ..ProptestConfig::default() })]

    #[test]
    fn the_cluster_converges_after_any_sequence_of_events(
        before in 0..=KINDS.len() * NAMES,
        ops in prop::collection::vec(op(), 0..120),
    ) {
        with_paused_time(async {
            let mut simulation = Simulation::new(before);
            for op in ops {
                simulation.run(op).await;
            }
            let foreign = simulation.foreign_objects();
            simulation.settle().await;
            simulation.check_settled();
            prop_assert_eq!(simulation.foreign_objects(), foreign);
            Ok(())
        })?;
    }
}
