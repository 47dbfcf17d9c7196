//! Collects the panics of all tasks and threads, so that none can end unnoticed beside a passing verdict.

use parking_lot::Mutex;

/// Different panics that are kept. Every worker may hit the same one.
const KEPT: usize = 10;

static PANICS: Mutex<Vec<String>> = Mutex::new(Vec::new());

/// Records each panic from now on, and still prints it.
pub(crate) fn watch() {
    let print = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        let place = panic.location().map(|place| format!(" at {place}")).unwrap_or_default();
        let sentence = format!("a task panicked{place}: {}", panic.payload_as_str().unwrap_or("no message"));
        let mut panics = PANICS.lock();
        if panics.len() < KEPT && !panics.contains(&sentence) {
            panics.push(sentence);
        }
        print(panic);
    }));
}

/// The panics so far.
pub(crate) fn seen() -> Vec<String> {
    PANICS.lock().clone()
}

#[cfg(test)]
mod tests {
    #[tokio::test]
    async fn a_panic_is_seen_although_its_task_is_ignored() {
        super::watch();
        for _ in 0..2 {
            let _ = tokio::spawn(async { panic!("a worker broke") }).await;
        }
        assert_eq!(super::seen().iter().filter(|panic| panic.ends_with(": a worker broke")).count(), 1);
    }
}
