//! Faults, and changes of the cluster's shape. Each family runs by itself, so they overlap.

use std::time::Duration;

use futures_util::future::{join_all, join3};
use growler_store::admin::{AdminRequest, ClusterView};
use growler_store::world::{Clock, Crash};
use rand::RngExt;
use rand::rngs::ChaCha8Rng;
use rand::seq::{IndexedRandom, IteratorRandom};

use super::history::{Ms, Violation, region_of};
use super::run::{END, Run};
use super::scenario::{Deck, Mode};
use super::testbed::{PARTITIONS, Status};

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
    let (_, splits, moves) = join3(families, split(run), change_members(run)).await;
    if let Err(violation) = splits.and(moves) {
        return run.report(violation);
    }
    run.sleep(END.saturating_sub(run.now())).await;
    for region in run.scenario.regions {
        let settled = async || {
            let map = administer(run, "operator", *region, AdminRequest::Map).await?;
            if map.is_settled { Ok(map) } else { Err(format!("{map:?}")) }
        };
        match run.eventually("cluster-unsettled", "", settled).await {
            Ok(map) if !run.scenario.is_quorum() && map.partitions.len() > PARTITIONS as usize => {
                run.count(Change::Split);
            }
            Ok(_) => {}
            Err(violation) => run.report(violation),
        }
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
        run.log("", format!("{fault:?} of {victims:?} until {}{detail}", run.now() + duration));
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

async fn administer(
    run: &Run,
    caller: &str,
    region: char,
    request: AdminRequest,
) -> Result<ClusterView, String> {
    let call = run.testbed.borrow().administer(caller, run.node_in(region), request);
    call.await
}

/// Splits at most one partition, since every further Raft group slows a run down.
async fn split(run: &Run) -> Result<(), Violation> {
    let mut rng = run.scenario.rng("split");
    if run.scenario.is_quorum() || rng.random_ratio(1, 3) {
        return Ok(());
    }
    run.sleep(rng.random_range(0..END)).await;
    let region = *run.scenario.regions.choose(&mut rng).unwrap();
    let request = async || administer(run, "splitter", region, AdminRequest::Split { partition: None }).await;
    run.eventually("split-refused", "", request).await?;
    run.log("", format!("Split in {region}"));
    Ok(())
}

/// Adds and removes nodes. The moves after a join are not awaited, so a leave may overlap them.
async fn change_members(run: &Run) -> Result<(), Violation> {
    let (mut rng, founders) = (run.scenario.rng("members"), run.scenario.nodes);
    let mut last = founders;
    loop {
        let pause = rng.random_range(500..6000);
        if run.scenario.mode == Mode::Regions || run.now() + pause >= END {
            return Ok(());
        }
        run.sleep(pause).await;
        let has_spare = run.nodes().len() > founders;
        if !has_spare {
            last += 1;
            admit(run, &format!("a{last}")).await?;
        }
        if has_spare || rng.random() {
            leave(run, &run.nodes().into_iter().choose(&mut rng).unwrap()).await?;
        }
    }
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
        let map = administer(run, "operator", 'a', AdminRequest::Map).await?;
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
            administer(run, "operator", 'a', AdminRequest::Remove { node: node.to_owned() }).await?;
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
