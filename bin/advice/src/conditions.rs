//! The steps for each condition of a node or its host. `on` is the affected node: [`On::Here`] in its own error, and
//! its id elsewhere.

use std::path::Path;

use crate::{Action, Advice, On, Site, When};

impl Site {
    /// A member does not run, while the others serve. `seen_by` is a node that cannot reach its host either.
    pub fn node_down(&self, id: u64, seen_by: Option<u64>) -> Advice {
        let unreachable = self.unreachable(seen_by.map(|seen_by| [seen_by, id]));
        Action::Start.on(id).then(unreachable).or(When::HostLost(id), self.replace(id, On::New))
    }

    /// The same for a learner. `invite` names its disk in advance, so its `join` may also have failed.
    pub fn learner_down(&self, id: u64, seen_by: Option<u64>) -> Advice {
        self.node_down(id, seen_by).or(When::Absent(id), remove(id))
    }

    /// Chat is down. `stopped` has the members that do not run, `lost` those that run without their data, and `best`
    /// the running one with the most data. The first node of `link` cannot reach the host of the second.
    pub fn outage(
        &self,
        stopped: &[u64],
        lost: &[u64],
        best: Option<u64>,
        link: Option<[u64; 2]>,
    ) -> Advice {
        // Any of them may have newer data.
        let mut advice = self.start_all(stopped, link);
        for id in lost {
            advice = advice.or(When::HasDirectory((*id).into()), Action::PutBack.on(*id));
        }
        let source = best.filter(|_| stopped.is_empty()).map_or(On::Newest, On::from);
        advice.or(When::QuorumLost, Action::Stop.on(On::All).then(self.recover(source, "")))
    }

    /// Chat is down, because these voters wait for their peers after a reboot. `stopped` and `link` are as in
    /// [`Self::outage`].
    pub fn awaits_peers(&self, waiting: &[u64], stopped: &[u64], link: Option<[u64; 2]>) -> Advice {
        let on = On::Nodes(waiting.to_vec());
        let alone = self.run("continue-alone", on.clone(), "");
        self.start_all(stopped, link)
            .or(When::MayContinue(on), alone.losing("any newer writes on the lost disks"))
    }

    fn start_all(&self, stopped: &[u64], link: Option<[u64; 2]>) -> Advice {
        if stopped.is_empty() {
            return Advice::default();
        }
        Action::Start.on(On::Nodes(stopped.to_vec())).then(self.unreachable(link))
    }

    /// The alternatives for a host that may be running.
    fn unreachable(&self, link: Option<[u64; 2]>) -> Advice {
        let Some(ends @ [_, id]) = link else { return Advice::default() };
        let repair = Advice::broken_link(ends, "check the route and the firewalls between them");
        Advice::default()
            .or(When::Moved(id.into()), self.move_node(id.into()))
            .or(When::Runs(id), repair)
    }

    /// A node runs with a member's id, but without its data.
    pub fn empty_member(&self, id: u64, on: On) -> Advice {
        let readmit = if self.can_invite { self.readmit(id, on.clone()) } else { replace_disk(id) };
        Advice::default()
            .or(When::FormerHostRuns(id), self.retire(On::That))
            .or(When::HasDirectory(on.clone()), Action::PutBack.on(on))
            .or(When::DiskLost(id), readmit)
    }

    /// A node runs that is no member. `add` is the command that admits it without the CA's key, if its id is new.
    pub fn non_member(&self, id: u64, on: On, add: Option<Advice>) -> Advice {
        Advice::default()
            .or(When::Unwanted(on.clone()), self.retire(on.clone()))
            .or(When::Otherwise, self.admit(id, on, add))
    }

    /// The cluster has given up this node's disk, knows it with another, or does not know it.
    pub fn former_disk(&self, id: u64) -> Advice {
        Advice::default()
            .or(When::Unwanted(On::Here), self.retire(On::Here))
            .or(When::HasDirectory(On::Here), Action::PutBack.on(On::Here))
            .or(When::Absent(id), self.readmit(id, On::Here))
            .or(When::Otherwise, self.admit(id, On::Here, None))
    }

    /// A node has stopped, because its history differs from the cluster's from this index on.
    pub fn forked(&self, id: u64, on: On, index: u64) -> Advice {
        let salvage = self.run(&format!("salvage --out salvaged-{index}.jsonl"), on.clone(), "");
        salvage.or(When::ChatUp, self.readmit(id, on))
    }

    /// A readmitted host has a forked history in this former data directory.
    pub fn salvage_old_data(&self, id: u64, dir: &Path) -> Advice {
        let out = format!("salvaged-{id}-{}.jsonl", dir.extension().unwrap_or_default().display());
        self.run(&format!("salvage --data {} --out {out}", Self::quote(dir)), id, "")
            .then(Advice::wait("the node deletes that directory after the erasure deadline"))
    }

    /// A host has a former data directory that its node does not delete.
    pub fn delete_old_data(&self, id: u64, dir: &Path) -> Advice {
        let sudo = if self.dir.is_some() { "" } else { "sudo " };
        let delete = Action::Run(format!("{sudo}rm -r {}", Self::quote(dir)), String::new());
        Advice::default().or(When::Unneeded, delete.on(id).losing("the messages that only it has"))
    }

    /// This node cannot start from its data. With `is_copy`, that is an older copy; otherwise it is damaged.
    pub fn unusable_data(&self, is_copy: bool) -> Advice {
        let Some(own) = self.own.as_ref().filter(|own| is_copy || !own.is_alone) else {
            return self.recover(On::Here, "");
        };
        let mut advice = Action::Start.on(On::Others);
        if is_copy {
            advice = advice.or(When::HasDirectory(On::Here), Action::PutBack.on(On::Here));
        }
        advice
            .or(When::ChatUp, self.readmit(own.id, On::Here))
            .or(When::Otherwise, Action::Stop.on(On::All).then(self.recover(On::Newest, "")))
    }

    /// `recover` has created this node directory.
    pub fn recovered(&self, node_dir: &Path) -> Advice {
        let install = self.run(&format!("install {}", Self::quote(node_dir)), On::Here, "");
        self.retire(On::All).then(install).then(Action::Start.on(On::Here))
    }

    /// Creates a new cluster from one node's data. `flags` is empty, or begins with a space.
    pub fn recover(&self, on: On, flags: &str) -> Advice {
        let config = self.path(&on, "/node.toml");
        let command = format!("{} recover --force --config {config}{flags}", self.program());
        Action::Run(command, String::new())
            .on(on)
            .losing("all sessions and invitations, and any writes that it cannot read there")
    }

    /// Stores a host's present address.
    pub fn move_node(&self, on: On) -> Advice {
        self.run_stopped("setup HOST --move", on, "its present address as HOST")
    }

    /// Keeps a node from ever starting again, and frees its host for another.
    pub fn retire(&self, on: On) -> Advice {
        self.run_stopped("retire", on, "")
    }

    /// A command that stops the packaged service by itself, but no other node.
    fn run_stopped(&self, arguments: &str, on: On, filling: &str) -> Advice {
        let run = self.run(arguments, on.clone(), filling);
        if self.dir.is_some() { Action::Stop.on(on).then(run) } else { run }
    }

    /// Renews a node's certificate.
    pub fn renew(&self, on: On) -> Advice {
        let command = format!("{} certs renew --dir {}", self.program(), self.path(&on, ""));
        let renew = Action::Run(command, String::new()).on(on);
        if self.can_invite {
            return renew;
        }
        Advice::from("copy ca.key to the node, or keep it offline: see /help/operations/node-certificates#renewal").then(renew)
    }

    /// Nobody has decided on this cluster's off-site backups.
    pub fn choose_offsite(&self) -> Advice {
        let on = self.run("offsite on URL", On::Running, "https://ENDPOINT/BUCKET/PREFIX as URL");
        Advice::default()
            .or(When::HasBucket, on)
            .or(When::CopiesBackups, self.run("offsite off", On::Running, ""))
    }

    /// Tests the bucket again, takes new credentials, and starts a backup. `flags` is empty, or begins with a space.
    pub fn change_offsite(&self, flags: &str) -> Advice {
        self.run(&format!("offsite on{flags}"), On::Running, "")
    }

    /// Adds a node on a new host.
    pub fn add_host(&self) -> Advice {
        if !self.can_invite {
            return "add a node: see /help/operations/membership#with-an-offline-ca".into();
        }
        self.run("invite HOST", On::Running, "the address of a new host as HOST").then(self.run(
            "join",
            On::New,
            "",
        ))
    }

    /// One of these absent members is to be replaced by a host that has another address.
    pub fn replace_elsewhere(
        &self,
        absent: impl IntoIterator<Item = u64>,
        address: &str,
    ) -> Advice {
        let invite = self.run(&format!("invite {}", Self::quote(Path::new(address))), On::Here, "");
        absent.into_iter().fold(Advice::default(), |advice, id| {
            advice.or(
                When::DiskLost(id),
                remove(id).then(invite.clone()).then(self.run("join", On::New, "")),
            )
        })
    }

    /// The one procedure for a member whose data is wiped, forked, rolled back or damaged.
    pub fn readmit(&self, id: u64, on: On) -> Advice {
        Action::Stop.on(on.clone()).then(self.replace(id, on))
    }

    /// Gives a member's place to an empty disk on this host.
    fn replace(&self, id: u64, on: On) -> Advice {
        if !self.can_invite {
            let start =
                format!("start node {id} with an empty data directory, and keep any old one");
            return Advice::from(start).then(replace_disk(id));
        }
        self.invite(id, &on, " --replace").losing(data_of(id)).then(self.run("join", on, ""))
    }

    /// Makes the host of a node that is no member a new one.
    fn admit(&self, id: u64, on: On, add: Option<Advice>) -> Advice {
        if !self.can_invite {
            return add.unwrap_or_else(|| self.retire(on).then(self.add_host()));
        }
        Action::Stop.on(on.clone()).then(self.invite(id, &on, "")).then(self.run("join", on, ""))
    }

    fn invite(&self, id: u64, on: &On, flags: &str) -> Advice {
        match self.own.as_ref().filter(|_| *on == On::Here) {
            Some(own) => self.run(
                &format!("invite {}{flags}", Self::quote(Path::new(&own.address))),
                On::Running,
                "",
            ),
            None => self.run(
                &format!("invite HOST{flags}"),
                On::Running,
                &format!("the address of node {id} as HOST"),
            ),
        }
    }
}

impl Advice {
    /// Lets retention and a node with a clock gap use today's date. `DATE` is never filled in, because the operator
    /// would then confirm the node's own clock.
    pub fn confirm_date() -> Self {
        let command = "chatctl cluster confirm-time --date DATE".to_owned();
        Action::Run(command, "today's date as DATE, as an owner".to_owned())
            .on(On::Anywhere)
            .losing("the messages and files that have expired by then")
    }

    /// Two running nodes cannot reach each other. The fault may be at either end.
    pub fn broken_link(mut ends: [u64; 2], how: &str) -> Self {
        ends.sort_unstable();
        Action::RepairNetwork(how.to_owned()).on(On::Nodes(ends.into()))
    }

    /// A node was admitted, but has not run since. Its `join` may have failed.
    pub fn never_joined(id: u64) -> Self {
        let remove = Self::run(format!("chatctl cluster remove {id}"));
        Action::Start.on(id).or(When::Absent(id), remove)
    }

    /// A node does not trust its clock after a jump.
    pub fn clock_gap(on: On) -> Self {
        Self::default().or_wrong_clock(on).or(When::Otherwise, Self::confirm_date())
    }

    /// Appends the alternative that a clock is wrong.
    pub fn or_wrong_clock(self, on: On) -> Self {
        self.or(When::ClockWrong(on.clone()), Action::CorrectClock.on(on))
    }

    /// One of these clocks is wrong, or was until a moment ago.
    pub fn clocks_differ(suspects: impl IntoIterator<Item = On>) -> Self {
        let advice = suspects.into_iter().fold(Self::default(), Self::or_wrong_clock);
        advice.or(When::Otherwise, Self::wait("a node follows its corrected clock within a minute"))
    }

    /// A node's state differs from another's, or from its own replay.
    pub fn states_differ() -> Self {
        Self::wait("a damaged state is rebuilt automatically, and nothing is lost")
            .or(When::Lasts, Action::Upgrade.on(On::All).then(Action::Start.on(On::All)))
    }
}

fn remove(id: u64) -> Advice {
    Advice::run(format!("chatctl cluster remove {id}")).losing(data_of(id))
}

fn replace_disk(id: u64) -> Advice {
    Advice::run(format!("chatctl cluster replace {id}")).losing(data_of(id))
}

fn data_of(id: u64) -> String {
    format!("the old data of node {id}")
}
