//! What is done with random bytes: each function reads them as one sort of file, as the commands do.
//!
//! None of them may panic, run away or fill the memory, whatever the bytes are. What is read must hold what the rest
//! of growler relies on, and that is asserted here. `cargo fuzz` calls them with libFuzzer (`fuzz_targets/`), and
//! [`TARGETS`] lets `mutate` do so without it.

pub mod store;
pub mod stored;

use std::fs;
use std::path::Path;

use growler_checker::history::History;
use growler_results::RunFolder;
use growler_results::files::formats::{Format, read_from};
use growler_results::views::report;

/// A function that takes random bytes, with its name and files that are worth changing.
pub type Target = (&'static str, fn(&[u8]), &'static [&'static str]);

/// All of them.
pub const TARGETS: [Target; 8] = [
    ("history", history, &[LINES, ARRAY, EDN, LOG, TEXT]),
    ("run", run, &[TEST, PLAN, RESULTS, LINES]),
    ("suite", suite, &[SUITE]),
    ("expression", store::expression, store::EXPRESSIONS),
    ("statement", store::statement, store::STATEMENTS),
    ("request", store::request, store::REQUESTS),
    ("peers", store::peers, store::PEERS),
    ("stored", stored::stored, stored::STORED),
];

const LINES: &str = r#"{"index":0,"time":5,"process":0,"client":1,"type":"invoke","f":"cas","key":"k","value":[1,null]}
{"index":1,"time":9,"process":0,"type":"fail","f":"cas","key":"k","value":[1,null],"observed":18446744073709551616,"error":["condition-failed"],"node":"n1","context":{"a":1},"version":{"a":[]},"timestamp":-4}
{"process":"nemesis","type":"info","f":"kill","value":{"n1":[]}}
"#;
const ARRAY: &str = r#"[{"process":0,"type":"invoke","f":"read"}, {"process":0,"type":"ok",
 "f":"read", "value":[1,{"a":null}]}]"#;
const EDN: &str = "[{:process 0 :type :invoke :f :txn :value [[:read :x nil] [:append 1 #{2 1/3}]] :time 1e9 :index 3}\n\
    #jepsen.history.Op{:process :a :type :info :f :x :value #inst \"x\" #_ [1] :error {:a \\u00e9}}]";
const LOG: &str =
    "INFO  jepsen.util - 0 :invoke :cas [3 1]\nhello\nINFO  jepsen.util - 0 :fail :cas [3 1] :timed-out\n";
const TEXT: &str = "0\t:invoke\t:write\t3\n:nemesis\t:info\t:start\tnil\n0\t:ok\t:write\t3\n";
const TEST: &str = r#"{"name":"t","options":{"allow":["a"]},"seed":7,"timings":{"phases":[{"name":"main","start_ns":0,"end_ns":99}],
"recoveries":[{"healed_ns":5,"deadline_ns":9,"recovered_ns":null,"per":[]}]},"end":{"crashed":[{"node":"n1","at_ns":1,"reason":""}]}}"#;
const PLAN: &str = r#"{"seed":1,"faults":[{"fault":"partition","targets":["n1"],"detail":{"grudge":{"n1":["n2"]}},
"planned":[4,9],"actual":[4,null],"outcome":"installed"}]}"#;
const RESULTS: &str = r#"{"verdict":"violation","valid":false,"checks":{"linearizable":{"valid":false,"anomalies":
[{"type":"stale-read","key":"k","ops":[0],"context":[1],"explanation":"…"}],"stats":{}}},"stats":{"ops":1,"ok":0,"fail":1,"info":0}}"#;
const SUITE: &str = "name = \"s\"\nseeds = [7, 19]\n[defaults]\ntime = \"20s\"\n[[test]]\nname = \"a\"\n\
    [test.matrix]\nfaults = [\"partition\", [\"kill\", \"pause\"]]\n\"set.reads\" = [\"index\", \"lease\"]\n";

/// A history: the first byte says in which format it is read.
pub fn history(bytes: &[u8]) {
    let Some((&format, text)) = bytes.split_first() else { return };
    let format = Format::ALL[usize::from(format) % Format::ALL.len()];
    if let Ok(history) = read_from(text, Path::new("history"), format) {
        assert!(history.events.is_sorted_by(|one, next| one.index < next.index), "indexes increase");
        // What is no history of its model is refused there, and never with a panic.
        if let Ok(model) = growler_checker::infer_model(&history.events) {
            let _ = History::new(&history.events).map(|history| growler_checker::validate(model, &history));
        }
    }
}

/// The files of a run, as `growler report` reads them: the first byte says which of them these bytes are.
pub fn run(bytes: &[u8]) {
    let Some((&name, text)) = bytes.split_first() else { return };
    let folder = tempfile::tempdir().expect("a folder can be made");
    let write =
        |name: &str, text: &[u8]| fs::write(folder.path().join(name), text).expect("a file can be written");
    write("history.jsonl", LINES.as_bytes());
    write(["test.json", "plan.json", "results.json", "history.jsonl"][usize::from(name) % 4], text);
    if let Ok(run) = RunFolder::open(folder.path()) {
        let _ = report::build(&run);
    }
}

/// The file of a suite.
pub fn suite(bytes: &[u8]) {
    if let Ok(text) = str::from_utf8(bytes) {
        let _ = growler::rows_of_suite(text);
    }
}
