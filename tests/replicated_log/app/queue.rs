//! Three versions of a job queue.

use serde::{Deserialize, Serialize};

macro_rules! queue {
    ($version:literal, job { $($job:tt)* }, commands { $($commands:tt)* }) => {
        use std::collections::BTreeMap;

        use replicated_log::{App, Context};

        use super::{Deserialize, Serialize};

        #[derive(Clone, Debug, Default, Deserialize, Hash, PartialEq, Serialize)]
        pub(crate) struct Queue {
            pub(crate) jobs: BTreeMap<u64, Job>,
            pub(crate) added: u64,
            pub(crate) finished: Vec<u64>,
        }

        #[derive(Clone, Debug, Default, Deserialize, Hash, PartialEq, Serialize)]
        pub(crate) struct Job { $($job)* }

        #[derive(Clone, Debug, Deserialize, Hash, PartialEq, Serialize)]
        pub(crate) enum Command { $($commands)* }

        impl App for Queue {
            type Command = Command;
            type Reply = u64;

            const VERSION: u16 = $version;

            fn apply(&mut self, command: Command, context: Context) -> u64 {
                apply(self, command, &context)
            }

            fn since(command: &Command) -> u16 {
                if format!("{command:?}").starts_with("Cancel") { 2 } else { 1 }
            }
        }

        impl Queue {
            fn add(&mut self, job: Job) -> u64 {
                self.added += 1;
                self.jobs.insert(self.added, job);
                self.added
            }

            fn finish(&mut self, id: u64) -> u64 {
                self.finished.extend(self.jobs.remove(&id).map(|_| id));
                id
            }
        }
    };
}

pub(super) mod v1 {
    queue!(1, job { pub(crate) task: String, pub(crate) owner: u8 }, commands { Add(String), Finish(u64) });

    fn apply(queue: &mut Queue, command: Command, _: &Context) -> u64 {
        match command {
            Command::Add(task) => queue.add(Job { task, owner: 7 }),
            Command::Finish(id) => queue.finish(id),
        }
    }
}

/// It inserts a variant and a field, and reorders the fields.
pub(super) mod v2 {
    queue!(
        2,
        job { pub(crate) owner: u8, pub(crate) added_in: Option<u16>, pub(crate) task: String },
        commands { Add(String), Cancel(u64), Finish(u64) }
    );

    fn apply(queue: &mut Queue, command: Command, context: &Context) -> u64 {
        match command {
            Command::Add(task) => queue.add(Job {
                task,
                owner: 7,
                added_in: Some(context.version).filter(|it| *it > 1),
            }),
            Command::Cancel(id) => queue.jobs.remove(&id).map_or(0, |_| id),
            Command::Finish(id) => queue.finish(id),
        }
    }
}

/// It drops a field, and renames a variant.
pub(super) mod lossy {
    queue!(2, job { pub(crate) task: String }, commands { Add(String), Done(u64) });

    fn apply(queue: &mut Queue, command: Command, _: &Context) -> u64 {
        match command {
            Command::Add(task) => queue.add(Job { task }),
            Command::Done(id) => queue.finish(id),
        }
    }
}
