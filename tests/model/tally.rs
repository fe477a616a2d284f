//! Counts what the scripts of a run demand of Baton. A run that demands little would pass whatever Baton does.

use std::collections::BTreeSet;

use crate::model::{MessageKind, Model, Truth};
use crate::operation::OperationKind;
use crate::script::Script;

#[derive(Debug, Default)]
pub(crate) struct Tally {
    steps: usize,
    steps_with_revenue: usize,
    /// The newsletters that must arrive, that an opt-out must stop, and that may arrive.
    must: usize,
    must_not: usize,
    may: usize,
    unused_operations: BTreeSet<String>,
}

impl Tally {
    pub fn of(scripts: &[Script]) -> Self {
        let unused_operations = OperationKind::all().iter().map(|kind| kind.operations[0].name()).collect();
        let mut tally = Self { unused_operations, ..Self::default() };
        for script in scripts {
            let mut model = Model::new(script.addresses);
            for &operation in &script.operations {
                model = model.after(operation).expect("the model accepts the script");
                tally.unused_operations.remove(&operation.name());
                tally.add(&model);
            }
        }
        tally
    }

    pub fn assert_not_vacuous(&self) {
        let newsletters = self.must + self.must_not + self.may;
        let is_demanding = newsletters >= self.steps / 2
            && self.must.min(self.must_not) >= newsletters / 5
            && self.may <= newsletters / 5
            && self.steps_with_revenue >= self.steps / 20
            && self.unused_operations.is_empty();
        assert!(is_demanding, "the generated scripts demand too little: {self:?}");
    }

    fn add(&mut self, model: &Model) {
        self.steps += 1;
        self.steps_with_revenue += usize::from(model.figures().revenue > 0);
        for verdict in model.verdicts.iter().filter(|verdict| verdict.kind == MessageKind::Newsletter) {
            match verdict.arrives {
                Truth::Yes => self.must += 1,
                Truth::Maybe => self.may += 1,
                Truth::No => self.must_not += usize::from(!verdict.obstacles.is_empty()),
            }
        }
    }
}
