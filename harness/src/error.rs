//! The errors of commands, by exit code. A finding about the system under test is a verdict, never an error.

use growler_results::text::visible::without_secrets;
use growler_results::verdict::Verdict;

#[derive(Debug)]
pub(crate) enum CommandError {
    /// The command line, or a file named on it, is wrong.
    Usage(anyhow::Error),
    /// The system under test, the machine or the disk failed.
    Environment(anyhow::Error),
    /// A defect of growler.
    Internal(anyhow::Error),
}

impl CommandError {
    pub(crate) fn verdict(&self) -> Verdict {
        match self {
            Self::Usage(_) => Verdict::Usage,
            Self::Environment(_) => Verdict::Environment,
            Self::Internal(_) => Verdict::Internal,
        }
    }

    /// The chain of causes on one line. It may quote the command line or a file, so passwords are removed.
    pub(crate) fn describe(&self) -> String {
        let (Self::Usage(e) | Self::Environment(e) | Self::Internal(e)) = self;
        let mut text = e.to_string();
        for cause in e.chain().skip(1) {
            let said = cause.to_string();
            // Some errors quote the operating system's words, and also give them as their source.
            if !(cause.is::<std::io::Error>() && text.contains(&said)) {
                text = format!("{text}: {said}");
            }
        }
        without_secrets(&text)
    }
}

/// Classifies a result's error as a [`CommandError`], where its cause is known.
pub(crate) trait Blame<T> {
    fn usage(self) -> Result<T, CommandError>;
    fn environment(self) -> Result<T, CommandError>;
    fn internal(self) -> Result<T, CommandError>;
}

impl<T, E: Into<anyhow::Error>> Blame<T> for Result<T, E> {
    fn usage(self) -> Result<T, CommandError> {
        self.map_err(|e| CommandError::Usage(e.into()))
    }
    fn environment(self) -> Result<T, CommandError> {
        self.map_err(|e| CommandError::Environment(e.into()))
    }
    fn internal(self) -> Result<T, CommandError> {
        self.map_err(|e| CommandError::Internal(e.into()))
    }
}
