//! Reads path impairments for links and timeline faults: loss, delay, duplication, reordering,
//! corruption and bandwidth limits. Parameter names follow netem.

use wavetank_sim_core::plan::{
    Bandwidth, CorrelatedProbability, Delay, JitterShape, Loss, Reorder,
};

use crate::{
    keys::{DURATION, Key, SHARE, ValueType, keys},
    read::{Duration, Fields, Rate, Share, Size},
    resolved::ResolvedValue,
    units::write_share,
};

pub(crate) const PROBABILITY: &[Key] = keys! {
    "probability" required "5%": SHARE, "Probability per packet.";
    "correlation" default "0%": SHARE, "Correlation with the previous packet, as in netem.";
};

pub(crate) const REORDER: &[Key] = keys! {
    "gap" default "0": ValueType::Number(0, u32::MAX as u64), "Only every Nth packet can be reordered. 0 means any packet.";
};

pub(crate) const DELAY: &[Key] = keys! {
    "latency" required "50ms": DURATION, "Delay added to each packet.";
    "jitter" default "0s": DURATION, "Random variation in the delay.";
    "correlation" default "0%": SHARE, "Correlation with the previous packet's jitter.";
    "distribution": ValueType::WordOrKey(&["uniform", "normal", "pareto", "paretonormal"]), "Jitter distribution.";
};

pub(crate) const BANDWIDTH: &[Key] = keys! {
    "rate" required "1mbit": ValueType::Definition("rate"), "Link rate. Bursts above this rate are not modeled.";
    "limit" default "64kB": ValueType::Definition("size"), "Queue size. The default holds about 45 full packets.";
};

/// The loss models.
const LOSS_MODELS: [&str; 3] = ["random", "gilbert-elliott", "four-state"];

/// The loss keys other than [`PROBABILITY`].
pub(crate) const LOSS: &[Key] = keys! {
    "model": ValueType::WordOrKey(&LOSS_MODELS), "Loss model: independent (`random`) or bursty. Each model has its own parameters.";
    "p" required "1%": SHARE, "`gilbert-elliott`: probability of moving from the good state to the bad state.";
    "r" otherwise "1 - p": SHARE, "`gilbert-elliott`: probability of moving from the bad state to the good state.";
    "h" default "0%": SHARE, "`gilbert-elliott`: delivery probability in the bad state.";
    "k" default "100%": SHARE, "`gilbert-elliott`: delivery probability in the good state.";
    "p13" required "1%": SHARE, "`four-state`: probability of moving from a gap to a loss burst.";
    "p31" otherwise "1 - p13": SHARE, "`four-state`: probability of moving from a loss burst to a gap.";
    "p32" default "0%": SHARE, "`four-state`: probability of a delivery within a burst.";
    "p23" default "100%": SHARE, "`four-state`: probability of returning to loss within a burst.";
    "p14" default "0%": SHARE, "`four-state`: probability of an isolated loss within a gap.";
};

/// The keys of each of [`LOSS_MODELS`].
const MODEL_KEYS: [&[&str]; 3] =
    [&["probability", "correlation"], &["p", "r", "h", "k"], &["p13", "p31", "p32", "p23", "p14"]];

/// Reads a probability and its correlation.
pub(crate) fn correlated_probability(fields: &mut Fields<'_>) -> CorrelatedProbability {
    CorrelatedProbability {
        probability: fields.required("probability").unwrap_or(Share(0.0)).probability(),
        correlation: fields.or_default::<Share>("correlation").probability(),
    }
}

/// Reads a loss model and its parameters.
pub(crate) fn loss(fields: &mut Fields<'_>) -> Loss {
    let cx = fields.whole.cx;
    let errors_before = cx.error_count();
    let model = fields.word_or_key("model");
    if model.is_none() && cx.error_count() == errors_before {
        // `random`, the first model, is the default and need not be named.
        let model_of =
            |key: &str| (1..LOSS_MODELS.len()).find(|model| MODEL_KEYS[*model].contains(&key));
        let mut keys = fields.pairs().iter().map(|pair| pair.key.as_str());
        if let Some((key, model)) = keys.find_map(|key| Some((key, model_of(key)?))) {
            let message = format!("`{key}` requires a loss model");
            let help = format!("add `model: {}`", LOSS_MODELS[model]);
            fields.whole.error_with_help(message, "", help);
        }
    }
    if cx.error_count() > errors_before {
        // The valid keys depend on the model, so do not report unknown keys.
        fields.allow(MODEL_KEYS.iter().copied().flatten().copied());
        return Loss::None;
    }
    match model {
        Some("gilbert-elliott") => {
            let p = fields.required("p").unwrap_or(Share(0.0));
            // tc's defaults: packets are lost in the bad state and delivered in the good state.
            let r = fields.or_value("r", Share(1.0 - p.0));
            let [h, k] = ["h", "k"].map(|key| fields.or_default::<Share>(key));
            let [p, r, h, k] = [p, r, h, k].map(Share::probability);
            Loss::GilbertElliott { p, r, h, k }
        }
        Some("four-state") => {
            let p13 = fields.required("p13").unwrap_or(Share(0.0));
            let p31 = fields.or_value("p31", Share(1.0 - p13.0));
            let [p32, p23, p14] = ["p32", "p23", "p14"].map(|key| fields.or_default::<Share>(key));
            for (key, (a, b), names) in
                [("p14", (p13, p14), "`p13` and `p14`"), ("p31", (p31, p32), "`p31` and `p32`")]
            {
                if a.0 + b.0 > 1.0 + 1e-9 {
                    let label = format!("found {} and {}", write_share(a.0), write_share(b.0));
                    let at = fields.whole.with_span(fields.at(key).span);
                    at.error(format!("{names} add up to more than 100%"), label);
                }
            }
            let [p13, p31, p32, p23, p14] = [p13, p31, p32, p23, p14].map(Share::probability);
            Loss::FourState { p13, p31, p32, p23, p14 }
        }
        _ => {
            if model.is_none() {
                fields.put("model", ResolvedValue::Plain("random".to_owned()));
            }
            match correlated_probability(fields) {
                CorrelatedProbability { probability, correlation } if !correlation.is_zero() => {
                    Loss::Correlated { probability, correlation }
                }
                CorrelatedProbability { probability, .. } if probability.is_zero() => Loss::None,
                CorrelatedProbability { probability, .. } => Loss::Independent(probability),
            }
        }
    }
}

/// Reads an added delay.
pub(crate) fn delay(fields: &mut Fields<'_>) -> Delay {
    let Duration(latency) = fields.required("latency").unwrap_or(Duration(0));
    let Duration(jitter) = fields.or_default("jitter");
    let correlation = fields.or_default::<Share>("correlation").probability();
    let distribution = match fields.word_or_key("distribution") {
        Some("normal") => JitterShape::Normal,
        Some("pareto") => JitterShape::Pareto,
        Some("paretonormal") => JitterShape::ParetoNormal,
        Some(_) => JitterShape::Uniform,
        None => {
            fields.put("distribution", ResolvedValue::Plain("uniform".to_owned()));
            JitterShape::Uniform
        }
    };
    Delay { latency, jitter, correlation, distribution }
}

/// Reads the reordering parameters.
pub(crate) fn reorder(fields: &mut Fields<'_>) -> Reorder {
    Reorder {
        probability: correlated_probability(fields),
        gap: fields.or_default::<u64>("gap") as u32,
    }
}

/// Reads a rate limit.
pub(crate) fn bandwidth(fields: &mut Fields<'_>) -> Option<Bandwidth> {
    let rate: Option<Rate> = fields.required("rate");
    let Size(limit) = fields.or_default("limit");
    if fields.has("buffer") {
        let message = "`buffer` is not supported because bursts are not modeled";
        fields
            .at_key("buffer")
            .error(message, "remove this key; use `limit` to set the queue size");
    }
    Some(Bandwidth { rate: rate?.0, limit })
}
