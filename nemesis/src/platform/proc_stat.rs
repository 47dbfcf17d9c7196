//! The parser of Linux's `/proc/PID/stat`.

/// The kernel's `PF_FORKNOEXEC`.
const FORKED_WITHOUT_EXEC: u64 = 0x40;

/// The fields that growler uses. Times are in clock ticks.
#[derive(Debug)]
pub struct ProcStat {
    /// The program's name.
    pub name: String,
    /// Its parent's id.
    pub parent: u32,
    /// Its process group.
    pub group: u32,
    /// Only a zombie is left of all its threads.
    pub is_zombie: bool,
    /// It has neither memory nor other threads. That comes just before it is a zombie.
    pub is_exiting: bool,
    /// It has executed no program since it was forked.
    pub is_fork: bool,
    /// The device number of its controlling terminal, or 0.
    pub terminal: u64,
    /// The CPU time that it has used.
    pub own_ticks: u64,
    /// The CPU time of the children that it has waited for.
    pub reaped_ticks: u64,
    /// When it started, since boot.
    pub started_ticks: u64,
    /// A zombie's status, as `waitpid` will return it. It is 0 for a reader that may not trace the process.
    pub wait_status: i32,
}

impl ProcStat {
    /// None for a malformed line, and for a process that is being reaped, whose group is -1.
    #[must_use]
    pub fn parse(line: &[u8]) -> Option<Self> {
        // The name may contain any byte, including parentheses.
        let line = String::from_utf8_lossy(line);
        let (name, rest) = line.split_once('(')?.1.rsplit_once(')')?;

        // Fields are numbered as in proc_pid_stat(5), where the state is the third.
        let fields: Vec<&str> = rest.split_ascii_whitespace().collect();
        let field = |number: usize| fields.get(number - 3)?.parse::<u64>().ok();
        let threads = field(20)?;
        let memory_bytes = field(23)?;

        Some(Self {
            name: name.to_owned(),
            parent: field(4)?.try_into().ok()?,
            group: field(5)?.try_into().ok()?,
            is_zombie: fields[0] == "Z" && threads == 1,
            is_exiting: memory_bytes == 0 && threads <= 1,
            is_fork: field(9)? & FORKED_WITHOUT_EXEC != 0,
            terminal: field(7).unwrap_or(0),
            own_ticks: field(14)? + field(15)?,
            reaped_ticks: field(16)? + field(17)?,
            started_ticks: field(22)?,
            wait_status: field(52).and_then(|status| status.try_into().ok()).unwrap_or(0),
        })
    }
}
