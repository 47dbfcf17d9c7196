//! Which alarms are firing, and when each is sent: once, again at an interval, and when it resolves.
//!
//! An online monitor ends a window as soon as a violation is certain. Its alarm waits briefly for the window's check, so
//! that it can include the finding. A finding that comes later, or has another type, is sent at once as a repeat. To prevent
//! flapping, an alarm that fires for the fourth time in an hour resolves only after ten quiet minutes.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use super::notification::{Alarm, Evidence, Notification, Status};

/// How long the online monitor's alarm waits for the finding.
const FINDING_WAIT: Duration = Duration::from_secs(1);

/// An alarm that fires more often than this within [`FLAP_PERIOD`] resolves only after [`FLAP_WAIT`].
const FIRINGS_MAX: usize = 3;
const FLAP_PERIOD: Duration = Duration::from_secs(3600);
const FLAP_WAIT: Duration = Duration::from_secs(600);

struct Firing {
    /// The latest.
    alarm: Alarm,
    starts_at: String,
    sent: u64,
    /// When it is sent next.
    due: Instant,
    /// The types of the findings that were sent.
    findings: BTreeSet<String>,
    is_flapping: bool,
    ending: Option<Ending>,
}

struct Ending {
    due: Instant,
    ends_at: String,
    explanation: String,
}

pub(super) struct States {
    repeat: Duration,
    firing: BTreeMap<String, Firing>,
    /// When which key began to fire, within [`FLAP_PERIOD`].
    recent: Vec<(Instant, String)>,
}

fn wall_clock() -> String {
    jiff::Timestamp::now().to_string()
}

impl Firing {
    fn notification(&self) -> Notification {
        let (alarm, starts_at, time) = (self.alarm.clone(), self.starts_at.clone(), wall_clock());
        let (status, repeat) = (Status::Firing, self.sent);
        Notification { alarm, status, repeat, time, starts_at, ends_at: None, is_news: repeat == 0 }
    }

    fn send(&mut self, next: Instant) -> Notification {
        let notification = self.notification();
        (self.sent, self.due) = (self.sent + 1, next);
        notification
    }
}

impl States {
    pub(super) fn new(repeat: Duration) -> Self {
        Self { repeat, firing: BTreeMap::new(), recent: Vec::new() }
    }

    pub(super) fn is_firing(&self, key: &str) -> bool {
        self.firing.get(key).is_some_and(|firing| firing.ending.is_none())
    }

    pub(super) fn fire(&mut self, now: Instant, alarm: Alarm) -> Option<Notification> {
        let firing = self.firing.entry(alarm.key.clone()).or_insert_with(|| {
            self.recent.retain(|(began, _)| now - *began < FLAP_PERIOD);
            self.recent.push((now, alarm.key.clone()));
            Firing {
                alarm: alarm.clone(),
                starts_at: wall_clock(),
                sent: 0,
                due: now + FINDING_WAIT,
                findings: BTreeSet::new(),
                is_flapping: self.recent.iter().filter(|(_, key)| *key == alarm.key).count() > FIRINGS_MAX,
                ending: None,
            }
        });
        firing.ending = None;
        let is_news = match alarm.evidence {
            Evidence::Preliminary => return None,
            Evidence::Condition => firing.sent == 0,
            Evidence::Finding => firing.findings.insert(alarm.kind.clone()),
        };
        firing.alarm = alarm;
        is_news.then(|| Notification { is_news, ..firing.send(now + self.repeat) })
    }

    /// The resolution comes with [`States::take_due`].
    pub(super) fn resolve(&mut self, now: Instant, key: &str, explanation: String) {
        if let Some(firing) = self.firing.get_mut(key) {
            let due = if firing.is_flapping { now + FLAP_WAIT } else { now };
            firing.ending.get_or_insert_with(|| Ending { due, ends_at: wall_clock(), explanation });
        }
    }

    pub(super) fn take_due(&mut self, now: Instant) -> Vec<Notification> {
        let mut due = Vec::new();
        self.firing.retain(|_, firing| {
            let is_due = if firing.ending.is_some() { firing.sent == 0 } else { firing.due <= now };
            if is_due {
                due.push(firing.send(now + self.repeat));
            }
            let Some(ending) = firing.ending.take_if(|ending| ending.due <= now) else { return true };
            firing.alarm.explanation = ending.explanation;
            let (status, ends_at) = (Status::Resolved, Some(ending.ends_at));
            due.push(Notification { status, ends_at, repeat: 0, is_news: false, ..firing.notification() });
            false
        });
        due
    }

    /// The alarms that still wait for their findings.
    pub(super) fn take_unsent(&mut self, now: Instant) -> Vec<Notification> {
        let unsent = self.firing.values_mut().filter(|firing| firing.sent == 0);
        unsent.map(|firing| firing.send(now + self.repeat)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// What is sent in two hours, as `second:type:repeat`. `event` has the alarm of each second; none resolves it.
    fn sent(event: impl Fn(u64) -> Option<(&'static str, Evidence)>) -> String {
        let (mut states, start, mut all) =
            (States::new(Duration::from_secs(3600)), Instant::now(), Vec::new());
        for second in 0..7200 {
            let (now, mut due) = (start + Duration::from_secs(second), Vec::new());
            if let Some((kind, evidence)) = event(second) {
                let alarm = Alarm::new(kind, String::new(), second, None).keyed("key");
                due.extend(states.fire(now, Alarm { evidence, ..alarm }));
            } else {
                states.resolve(now, "key", String::new());
            }
            due.extend(states.take_due(now));
            all.extend(due.iter().map(|one| match one.status {
                Status::Firing => format!("{second}:{}:{}", one.alarm.kind, one.repeat),
                Status::Resolved => format!("{second}:resolved"),
            }));
        }
        all.join(" ")
    }

    #[test]
    fn an_alarm_fires_once_repeats_and_resolves() {
        let lasting = sent(|second| (10..4000).contains(&second).then_some(("a", Evidence::Condition)));
        assert_eq!(lasting, "10:a:0 3610:a:1 4000:resolved");
    }

    #[test]
    fn a_finding_is_sent_with_the_monitors_alarm_unless_it_is_late_or_of_a_new_type() {
        let with_finding_at = |at| {
            sent(|second| match second {
                100.. => None,
                50.. => Some(("b", Evidence::Finding)),
                _ => Some(("a", if second < at { Evidence::Preliminary } else { Evidence::Finding })),
            })
        };
        assert_eq!(with_finding_at(1), "1:a:0 50:b:1 100:resolved");
        assert_eq!(with_finding_at(9), "1:a:0 9:a:1 50:b:2 100:resolved");
    }

    #[test]
    fn a_flapping_alarm_stays_firing_until_it_is_quiet() {
        let flapping = sent(|second| (second < 999 && second % 2 == 0).then_some(("a", Evidence::Condition)));
        assert_eq!(flapping, "0:a:0 1:resolved 2:a:0 3:resolved 4:a:0 5:resolved 6:a:0 1599:resolved");
    }
}
