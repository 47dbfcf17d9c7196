//! Faults, and changes of the cluster's shape. Each family runs by itself, so they overlap.

use std::time::Duration;

use futures_util::future::{join, join_all};
use growler_store::admin::{AdminRequest, ClusterView};
use growler_store::world::{Clock, Crash};
use rand::RngExt;
use rand::rngs::ChaCha8Rng;
use rand::seq::{IndexedRandom, IteratorRandom};

use super::history::{Ms, Violation, region_of};
use super::run::{END, Run};
use super::scenario::{Deck, Mode};
use super::testbed::Status;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fault {
    Crash,
    Pause,
    /// Slow messages and disk.
    Lag,
    Partition,
    ClockJump,
    UnwritableArchive,
}

/// Faults that take turns, and the longest time between two of them.
const FAMILIES: [(&[Fault], Ms); 4] = [
    (&[Fault::Crash, Fault::Pause, Fault::Lag], 2500),
    (&[Fault::Partition], 5000),
    (&[Fault::ClockJump], 500),
    (&[Fault::UnwritableArchive], 6000),
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Change {
    Split,
    Join,
    Leave,
}

pub(super) fn kinds() -> Vec<String> {
    let faults = FAMILIES.iter().flat_map(|(faults, _)| *faults).map(|fault| format!("{fault:?}"));
    faults.chain([Change::Split, Change::Join, Change::Leave].map(|change| format!("{change:?}"))).collect()
}

/// Returns when all faults are healed and the cluster has its last shape.
pub(super) async fn disturb(run: &Run) {
    let families = join_all(FAMILIES.map(|(faults, calm)| inject_all(run, faults, calm)));
    if let (_, Err(violation)) = join(families, reshape(run)).await {
        run.report(violation);
    }
}

async fn inject_all(run: &Run, faults: &[Fault], mut calm: Ms) {
    let mut rng = run.scenario.rng(&format!("{faults:?}"));
    match faults[0] {
        Fault::ClockJump if run.scenario.clock_error == 0 => return,
        Fault::UnwritableArchive if run.scenario.is_quorum() => return,
        // Quorum mode stays available, so it needs less calm to get anything done.
        _ if run.scenario.is_quorum() => calm /= 4,
        _ => {}
    }
    let mut deck = Deck::new(faults.iter().map(|fault| (*fault, 1)));
    loop {
        let (pause, duration) = (rng.random_range(0..calm), rng.random_range(100..1500));
        if run.now() + pause >= END {
            return;
        }
        run.sleep(pause).await;
        let fault = deck.draw(&mut rng);
        inject(run, fault, duration.min(END - run.now().min(END)), &mut rng).await;
        run.count(fault);
    }
}

/// Injects a fault, and heals it after `duration`.
async fn inject(run: &Run, fault: Fault, duration: Ms, rng: &mut ChaCha8Rng) {
    let (all, node) = (run.nodes(), run.nodes().choose(rng).unwrap().clone());
    let region = all.iter().filter(|other| region_of(other) == region_of(&node)).cloned();
    let victims: Vec<_> = match (fault, rng.random_range(0..6)) {
        (Fault::Crash, 0) => region.collect(),
        (Fault::Partition, 0..3) if run.scenario.mode == Mode::Regions => region.collect(),
        (Fault::Crash | Fault::Partition, 1) => all.sample(rng, 2).cloned().collect(),
        _ => vec![node.clone()],
    };
    let log = |detail: String| {
        run.log("", format!("{fault:?} of {victims:?} until {}{detail}", run.now() + duration))
    };
    let (process, clock, net, archive) = {
        let testbed = run.testbed.borrow();
        let (host, archive) = (&testbed.hosts[&node], testbed.archives[&region_of(&node)].clone());
        (host.process.clone(), host.clock.clone(), testbed.simulation.net.clone(), archive)
    };
    let error = run.scenario.clock_error.cast_signed();
    let offset_ms = if rng.random() { error } else { rng.random_range(-error..=error) };
    log(if fault == Fault::ClockJump { format!(", by {offset_ms} ms") } else { String::new() });
    match fault {
        Fault::Crash => {
            for victim in &victims {
                run.crash(victim, if rng.random() { Crash::Clean } else { Crash::Torn(rng.random()) });
            }
            run.sleep(duration).await;
            victims.iter().for_each(|victim| run.testbed.borrow_mut().start(victim));
        }
        Fault::Pause => {
            process.inspect(|process| process.pause_for(Duration::from_millis(duration)));
            run.sleep(duration).await;
        }
        Fault::Lag => {
            process.iter().for_each(|process| process.set_lag(rng.random_range(5..60)));
            run.sleep(duration).await;
            process.inspect(|process| process.set_lag(0));
        }
        Fault::Partition => {
            for other in all.iter().filter(|other| !victims.contains(other)) {
                for victim in &victims {
                    net.cut(victim, other);
                    net.cut(other, victim);
                }
            }
            run.sleep(duration).await;
            net.heal();
        }
        Fault::ClockJump => {
            clock.jump(offset_ms * 1_000_000);
            clock.sleep(Duration::from_millis(duration)).await;
            clock.jump(-offset_ms * 1_000_000);
        }
        Fault::UnwritableArchive => {
            archive.fail_syncs(true);
            run.sleep(duration).await;
            archive.fail_syncs(false);
        }
    }
}

async fn administer(run: &Run, region: char, request: AdminRequest) -> Result<ClusterView, String> {
    let call = run.testbed.borrow().administer("operator", run.node_in(region), request);
    call.await
}

/// Changes the cluster's shape. Splits and the moves after a join are not awaited, so they overlap.
async fn reshape(run: &Run) -> Result<(), Violation> {
    let (mut rng, scenario) = (run.scenario.rng("shape"), run.scenario);
    let (splits, moves) = (usize::from(!scenario.is_quorum()), usize::from(scenario.mode != Mode::Regions));
    let (mut deck, mut last) = (Deck::new([(Change::Split, splits), (Change::Join, moves)]), scenario.nodes);
    loop {
        let pause = rng.random_range(500..6000);
        if run.now() + pause >= END {
            break;
        }
        run.sleep(pause).await;
        match deck.draw(&mut rng) {
            Change::Split => {
                let region = *scenario.regions.choose(&mut rng).unwrap();
                let result = administer(run, region, AdminRequest::Split { partition: None }).await;
                run.log("", format!("Split in {region}: {:?}", result.map(drop)));
            }
            _ if run.nodes().len() > scenario.nodes => {
                leave(run, &run.nodes().into_iter().choose(&mut rng).unwrap()).await?;
            }
            _ => {
                last += 1;
                admit(run, &format!("a{last}")).await?;
                if rng.random() {
                    leave(run, &run.nodes().into_iter().choose(&mut rng).unwrap()).await?;
                }
            }
        }
    }
    run.sleep(END.saturating_sub(run.now())).await;
    for region in scenario.regions {
        let settled = async || {
            let map = administer(run, *region, AdminRequest::Map).await?;
            if map.is_settled { Ok(map) } else { Err(format!("{map:?}")) }
        };
        let map = run.eventually("cluster-unsettled", "", settled).await?;
        map.partitions
            .iter()
            .filter(|partition| partition.state == "closed")
            .for_each(|_| run.count(Change::Split));
    }
    Ok(())
}

async fn admit(run: &Run, node: &str) -> Result<(), Violation> {
    run.log("", format!("Join of {node}"));
    run.testbed.borrow_mut().add(node);
    let has_joined = async || {
        let status = run.testbed.borrow().hosts[node].status();
        if status == Status::NotAdmitted {
            run.crash(node, Crash::Clean);
            run.testbed.borrow_mut().start(node);
        }
        let map = administer(run, 'a', AdminRequest::Map).await?;
        let is_member = status == Status::Serving && map.nodes.iter().any(|member| member.name == node);
        if is_member { Ok(()) } else { Err(format!("{node} is {status:?}: {map:?}")) }
    };
    run.eventually("join-stuck", "", has_joined).await?;
    run.count(Change::Join);
    Ok(())
}

/// Removes a node, and destroys its machine once the map no longer has it.
async fn leave(run: &Run, node: &str) -> Result<(), Violation> {
    run.log("", format!("Leave of {node}"));
    run.testbed.borrow_mut().hosts.get_mut(node).unwrap().is_leaving = true;
    let mut is_accepted = false;
    let has_left = async || {
        if !is_accepted {
            administer(run, 'a', AdminRequest::Remove { node: node.to_owned() }).await?;
            is_accepted = true;
        }
        // A node that is behind may not know of the one that leaves yet.
        for other in run.nodes().into_iter().filter(|other| other != node) {
            let call = run.testbed.borrow().administer("operator", other, AdminRequest::Map);
            let map = call.await?;
            if map.nodes.iter().any(|member| member.name == node) {
                return Err(format!("{map:?}"));
            }
        }
        Ok(())
    };
    run.eventually("leave-stuck", "", has_left).await?;
    run.log("", format!("{node} has left"));
    run.crash(node, Crash::Clean);
    run.testbed.borrow_mut().hosts.remove(node);
    run.count(Change::Leave);
    Ok(())
}
