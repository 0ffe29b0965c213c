//! The persistent map and all its clones behave like a `BTreeMap`.

use std::{collections::BTreeMap, ops::Bound, vec, vec::Vec};

use proptest::prelude::*;

use crate::persistent_map::Map;

#[derive(Clone, Copy, Debug)]
enum Step {
    Insert(u16),
    /// Keys that rise, as ids do.
    Push(u16),
    Remove(u16),
    Change(u16),
    PopFirst(u8),
    /// Continue with a clone, and keep the original.
    Copy,
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let step = prop_oneof![
        10 => (0..600_u16).prop_map(Step::Insert),
        6 => (0..40_u16).prop_map(Step::Push),
        6 => (0..600_u16).prop_map(Step::Remove),
        3 => (0..600_u16).prop_map(Step::Change),
        2 => (0..40_u8).prop_map(Step::PopFirst),
        1 => Just(Step::Copy),
    ];
    prop::collection::vec(step, 0..600)
}

fn take(map: &mut Map<u16, usize>, model: &mut BTreeMap<u16, usize>, step: Step, at: usize) {
    match step {
        Step::Insert(key) => assert_eq!(map.insert(key, at), model.insert(key, at)),
        Step::Push(count) => {
            for _ in 0..count {
                let next = model.last_key_value().map_or(0, |(last, _)| last + 1);
                assert_eq!(map.insert(next, at), model.insert(next, at));
            }
        }
        Step::Remove(key) => assert_eq!(map.remove(&key), model.remove(&key)),
        Step::Change(key) => {
            let (value, expected) = (map.get_mut(&key), model.get_mut(&key));
            assert_eq!(value, expected);
            if let (Some(value), Some(expected)) = (value, expected) {
                (*value, *expected) = (at, at);
            }
        }
        Step::PopFirst(count) => {
            for _ in 0..count {
                assert_eq!(map.pop_first(), model.pop_first());
            }
        }
        Step::Copy => {}
    }
}

fn check(map: &Map<u16, usize>, model: &BTreeMap<u16, usize>) {
    assert_eq!(map.len(), model.len());
    assert!(map.iter().eq(model.iter()));
    assert!(map.iter().rev().eq(model.iter().rev()));
    assert_eq!(map.first(), model.first_key_value());
    assert!(map.after(Bound::<&u16>::Unbounded).eq(model.iter()));
    for key in (0..800).step_by(7) {
        assert_eq!(map.get(&key), model.get(&key));
        for start in [Bound::Included(&key), Bound::Excluded(&key)] {
            assert!(map.after(start).eq(model.range((start, Bound::Unbounded))), "{start:?}");
        }
        let before = model.range(..=key).next_back();
        assert_eq!(map.last_where(|known, _| *known <= key), before);
    }
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn the_map_and_its_clones_match_a_btree_map(steps in steps()) {
        let mut worlds = vec![(Map::new(), BTreeMap::new())];
        for (at, step) in steps.into_iter().enumerate() {
            if let (Step::Copy, Some(newest)) = (step, worlds.last().cloned()) {
                worlds.push(newest);
            }
            if let Some((map, model)) = worlds.last_mut() {
                take(map, model, step, at);
            }
        }
        for (map, model) in &worlds {
            check(map, model);
            // Equality does not depend on insertion order.
            let mut again = Map::new();
            for (key, value) in model.iter().rev() {
                again.insert(*key, *value);
            }
            prop_assert_eq!(&again, map);
            if let Some((key, value)) = model.first_key_value() {
                again.insert(*key, value + 1);
                prop_assert_ne!(&again, map);
            }
        }
    }
}
