//! Ridge logistic regression on binary features, by Newton's method. The libraries for it take one row for each case,
//! and not counts.

use super::{SignalPattern, has_signal};
use crate::to_f64;

/// The precision of each weight's normal prior. It gives a finite weight to a signal that has never been wrong.
const PENALTY: f64 = 1.0;

/// The precision of the intercept's prior, which only keeps the equations solvable.
const INTERCEPT_PENALTY: f64 = 1e-6;

/// A longer step is shortened, because it could overshoot.
const STEP_MAX: f64 = 2.0;

const STEPS_MAX: usize = 50;

/// A step this short changes no rounded points.
const CONVERGED: f64 = 1e-6;

/// Returns the weight of each signal in log odds, followed by the intercept.
pub(super) fn weights(patterns: &[SignalPattern], signals: usize) -> Vec<f64> {
    let mut weights = vec![0.0; signals + 1];
    for _ in 0..STEPS_MAX {
        let step = solve(equations(patterns, &weights));
        let length = step.iter().fold(0.0, |longest, change| change.abs().max(longest));
        for (weight, change) in weights.iter_mut().zip(step) {
            *weight += change / (length / STEP_MAX).max(1.0);
        }
        if length < CONVERGED {
            break;
        }
    }
    weights
}

/// The rows of the negative Hessian of the penalised log likelihood, each followed by its entry of the gradient.
fn equations(patterns: &[SignalPattern], weights: &[f64]) -> Vec<Vec<f64>> {
    let size = weights.len();
    let intercept = weights.len() - 1;
    let mut rows = vec![vec![0.0; size + 1]; size];
    for (index, row) in rows.iter_mut().enumerate() {
        row[index] = if index == intercept { INTERCEPT_PENALTY } else { PENALTY };
        row[size] = -row[index] * weights[index];
    }
    for pattern in patterns {
        let active: Vec<_> =
            (0..intercept).filter(|bit| has_signal(pattern.signals, *bit)).chain([intercept]).collect();
        let chance = 1.0 / (1.0 + (-active.iter().map(|index| weights[*index]).sum::<f64>()).exp());
        let expected = to_f64(pattern.customers) * chance;
        for row in &active {
            rows[*row][size] += to_f64(pattern.outcomes) - expected;
            for column in &active {
                rows[*row][*column] += expected * (1.0 - chance);
            }
        }
    }
    rows
}

/// Gauss-Jordan elimination. The matrix is positive definite, so it needs no pivoting.
fn solve(mut rows: Vec<Vec<f64>>) -> Vec<f64> {
    for pivot in 0..rows.len() {
        let unit: Vec<_> = rows[pivot].iter().map(|entry| entry / rows[pivot][pivot]).collect();
        for row in &mut rows {
            let factor = row[pivot];
            row.iter_mut().zip(&unit).for_each(|(entry, unit)| *entry -= factor * unit);
        }
        rows[pivot] = unit;
    }
    rows.iter().map(|row| row[rows.len()]).collect()
}
