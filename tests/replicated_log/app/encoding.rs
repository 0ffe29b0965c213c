//! The stored form of commands and states.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    net::IpAddr,
    time::Duration,
};

use replicated_log::{
    App, Context, Data, StateMachine as _,
    app::{Call, Machine},
};
use serde::{Deserialize, Serialize};

use super::{Local, assert_contains, queue::v1};

/// Stores its last command.
#[derive(Clone, Deserialize, Hash, PartialEq, Serialize)]
struct Last<T>(Vec<T>);

impl<T> Default for Last<T> {
    fn default() -> Self {
        Self(Vec::new())
    }
}

impl<T: Data> App for Last<T> {
    type Command = T;
    type Reply = T;

    const DOUBLE_CHECK: bool = true;

    fn apply(&mut self, command: T, _: Context) -> T {
        self.0 = vec![command.clone()];
        command
    }
}

#[derive(Clone, Debug, Deserialize, Hash, PartialEq, Serialize)]
enum Shape {
    Unit,
    Numbers(i8, u64, i128, u128, char, bool),
    Std(Duration, IpAddr, Result<(), String>, Option<()>),
    Collections(BTreeMap<(u8, String), Option<u8>>, BTreeSet<i16>, VecDeque<[u8; 2]>),
    Fields {
        zebra: Option<u8>,
        middle: Vec<Self>,
        apple: Option<String>,
    },
    Tagged(Tagged),
    Twice(Option<Option<u8>>),
    Skipped {
        #[serde(skip)]
        lost: u8,
    },
}

#[derive(Clone, Debug, Deserialize, Hash, PartialEq, Serialize)]
#[serde(tag = "type")]
enum Tagged {
    Text { text: String, absent: Option<u8> },
}

fn nested(depth: usize) -> Shape {
    (0..depth).fold(Shape::Unit, |inner, _| Shape::Fields {
        zebra: Some(1),
        middle: vec![inner],
        apple: None,
    })
}

#[test]
fn a_command_arrives_whole_or_is_refused() {
    let mut local = Local::<Last<Shape>>::new();
    for shape in [
        Shape::Numbers(i8::MIN, u64::MAX, i128::MIN, u128::MAX, 'ß', true),
        Shape::Std(Duration::MAX, [127, 0, 0, 1].into(), Ok(()), Some(())),
        Shape::Collections([((1, "한".into()), None)].into(), [-3].into(), [[0xf6, 0]].into()),
        Shape::Tagged(Tagged::Text { text: "t".into(), absent: None }),
        Shape::Twice(Some(Some(0xf6))),
        nested(20),
    ] {
        assert_eq!(local.call(&shape), Ok(shape));
    }
    for (shape, problem) in [
        (Shape::Twice(Some(None)), "`Some(None)`"),
        (Shape::Skipped { lost: 1 }, "`#[serde(skip)]`"),
        (nested(100), "nested too deeply"),
    ] {
        assert_contains(
            &Call::new::<Last<Shape>>(&shape, None).unwrap_err(),
            &["not applied", problem],
        );
    }
}

/// These bytes are in users' logs and checkpoints.
#[test]
fn the_stored_forms_are_stable() {
    let mut local = Local::<v1::Queue>::new();
    local.call_once("key", &v1::Command::Add("a".into())).unwrap();
    assert_eq!(local.log, [OPEN, CALL]);
    assert_eq!(Machine::<v1::Queue>::load(CHECKPOINT).unwrap().difference(&local.machine), None);
}

const OPEN: &[u8] = b"\x00\x05Queue\xfc\x89\x87\xdd\x05\x80\xc8\xce\xb4\x0d";
const CALL: &[u8] =
    b"\x02\x80\x80\x80\x80\x80\x80\x80\x02\x00\x00\x01\x2cp\xe1\x2bz\x06F\xf9\x22y\xf4\x27\xc7\xb3\
    \x8es\x24\x3a\x8a\x87\x9c\x16\xc9\xb8\x80\xc0\xdd\xee\xc1\x02\x80\x80\x80\x20\xa1cAddaa";
const CHECKPOINT: &[u8] = b"RLAPP\x00\x00\x01\x05Queue\x01\x01\x80\x80\x80\x80\x80\x80\x80\x02\xe8\x87\xfe\xe6\x88\x9f\xc0\
    \xfb\x2f\x80\x80\x80\x80\x80\x80\x80\x02\x01\x80\x80\x80\x80\x80\x80\x80\x02\x80\x80\x80\x80\
    \x80\x80\x80\x02\x80\xc8\xce\xb4\x0d\x00\x01\x01\x00\x01\x01\x25\x2cp\xe1\x2bz\x06F\xf9\x22\
    y\xf4\x27\xc7\xb3\x8es\x24\x3a\x8a\x87\x9c\x16\xc9\xb8\x00\x60\xd7\x1d\x14\x00\x04\x00\x01\x00\
    \x00\x00\x01\xbfeadded\x01hfinished\x80djobs\xa1\x01\xbfeowner\x07dtaskaa\xff\xff";

macro_rules! version {
    ($name:ident, $default:expr, { $($fields:tt)* }) => {
        #[derive(Clone, Deserialize, Hash, PartialEq, Serialize)]
        #[serde(rename = "State")]
        struct $name { $($fields)* }

        impl Default for $name {
            fn default() -> Self {
                $default
            }
        }

        impl App for $name {
            type Command = Self;
            type Reply = ();

            fn apply(&mut self, _: Self, _: Context) {}
        }
    };
}

version!(First, Self { limit: 1 }, { limit: u8 });
version!(OtherDefault, Self { limit: 2 }, { limit: u8 });
version!(Defaulted, Self { limit: 1, retries: 0 }, { limit: u8, #[serde(default)] retries: u8 });
version!(Optional, Self { first: None, limit: 1 }, { first: Option<u8>, limit: u8 });

#[test]
fn only_an_optional_field_may_be_added_and_the_default_must_stay() {
    let mut first = Local::<First>::new();
    first.call(&First::default()).unwrap();
    let log = |from: usize| first.log[from..].iter().map(|it| it.clone().into());
    Machine::<Optional>::default().check_commands(&mut log(0)).unwrap();
    let error = Machine::<OtherDefault>::default().check_commands(&mut log(0)).unwrap_err();
    assert_contains(&error, &["another `Default`", "OtherDefault`"]);

    let mut bound = Local::<Defaulted>::new();
    bound.call(&Defaulted::default()).unwrap();
    let error = bound.machine.check_commands(&mut log(1)).unwrap_err();
    assert_contains(&error, &["Defaulted`", "`retries` is new", "must be an `Option`"]);
}
