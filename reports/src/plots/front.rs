//! A scatter plot of two goals, with a marker per candidate, a step line through the Pareto front,
//! and shading beyond threshold limits.
//!
//! Dots on the Pareto front are labeled with their table row. A label is drawn only where it hides
//! no other label or important marker.

use std::borrow::Cow;

use wavetank_sim_core::outcome::Unit;

use super::{
    Plot,
    marker::{Marker, Shape},
    scale::{Estimate, Extent, Scale},
    sheet::{
        Anchor, Annotations, BLUE, Font, GREEN, INK, ORANGE, Panel, Rgb, SECONDARY, Sheet, Stroke,
        Swatch, TEXT, VERMILION, left_margin, text_width, tint,
    },
};

/// The data of a plot.
#[derive(Clone, Debug)]
pub(crate) struct Scatter {
    pub title: String,
    pub subtitle: String,
    pub x: Goal,
    pub y: Goal,
    pub dots: Vec<Dot>,
}

/// An axis.
#[derive(Clone, Debug)]
pub(crate) struct Goal {
    /// The axis title.
    pub title: String,
    pub unit: Unit,
    /// Whether lower is better.
    pub less_is_better: bool,
    /// The threshold limit, if any.
    pub limit: Option<f64>,
}

/// A candidate.
#[derive(Clone, Debug)]
pub(crate) struct Dot {
    pub x: Estimate,
    pub y: Estimate,
    /// Whether it ran with all seeds of the search and satisfies the thresholds.
    pub feasible: bool,
    pub on_front: bool,
    pub role: Role,
    /// The label drawn next to the marker if there is room. May be empty.
    pub label: String,
}

/// The role of a candidate in a search.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Role {
    /// An ordinary candidate.
    #[default]
    Other,
    /// The product's defaults.
    Default,
    /// The current settings.
    Today,
    /// The recommended settings.
    Winner,
}

const FRONT_LINE: Stroke = Stroke::solid(BLUE, 1.6);
const OTHER: Marker = Marker::filled(Shape::Circle, half_tint(BLUE), 2.4);
const INFEASIBLE: Marker = Marker::hollow(Shape::Circle, half_tint(SECONDARY), 2.8);

/// A color mixed with as much white, as [`tint`] with 0.5.
const fn half_tint(c: Rgb) -> Rgb {
    const fn half(c: u8) -> u8 {
        u8::midpoint(c, 255)
    }
    Rgb(half(c.0), half(c.1), half(c.2))
}

impl Dot {
    fn marker(&self) -> Marker {
        let (shape, color, radius) = match self.role {
            Role::Winner => (Shape::Star, VERMILION, 5.5),
            Role::Today => (Shape::Square, INK, 4.2),
            Role::Default => (Shape::TriangleUp, GREEN, 4.2),
            Role::Other if !self.feasible => return INFEASIBLE,
            Role::Other if self.on_front => (Shape::Circle, BLUE, 3.6),
            Role::Other => return OTHER,
        };
        if self.feasible {
            Marker::filled(shape, color, radius)
        } else {
            Marker::hollow(shape, color, radius)
        }
    }
}

/// Draws the plot; `None` without candidates.
pub(crate) fn plot(
    name: String,
    caption: impl Into<Cow<'static, str>>,
    scatter: &Scatter,
) -> Option<Plot> {
    Some(Plot::new(name, scatter.title.clone(), caption, sheet(scatter)?))
}

fn sheet(scatter: &Scatter) -> Option<Sheet> {
    if scatter.dots.is_empty() {
        return None;
    }
    let scale = |of: fn(&Dot) -> &Estimate, goal: &Goal, ticks| {
        let all: Vec<Estimate> = scatter.dots.iter().map(|d| *of(d)).collect();
        let shown = scatter.dots.iter().filter(|d| d.on_front || d.role != Role::Other);
        let mut soft_bounds: Vec<f64> = shown.flat_map(|d| of(d).interval).flatten().collect();
        soft_bounds.extend(goal.limit);
        let extent = Extent {
            values: &Estimate::values(&all),
            soft_bounds: &soft_bounds,
            from_zero: false,
            ticks,
        };
        Scale::new(&extent, goal.unit)
    };
    let (x, y) = (scale(|d| &d.x, &scatter.x, 5), scale(|d| &d.y, &scatter.y, 5));
    let mut sheet = Sheet::new();
    sheet.header(&scatter.title, &scatter.subtitle, &legend(scatter));
    let y_title = y.title(&scatter.y.title);
    let mut unlabelled = x.axis.clone();
    for tick in &mut unlabelled.ticks {
        tick.1.clear();
    }
    let mut panel = sheet.panel(
        left_margin([&y.axis]),
        (unlabelled, None),
        (y.axis.clone(), &y_title),
        &Annotations::NONE,
        230.0,
    );
    panel.x.clone_from(&x.axis);
    shade(&mut sheet, &panel, scatter, &x, &y);
    let at = |d: &Dot| panel.at(x.coordinate(d.x.value), y.coordinate(d.y.value));
    let mut order: Vec<&Dot> = scatter.dots.iter().collect();
    order.sort_by_key(|d| (d.role, d.on_front, d.feasible));
    for dot in order.iter().filter(|d| d.role == Role::Other && !d.on_front) {
        sheet.marker(at(dot), dot.marker());
    }
    for dot in order.iter().rev() {
        let (middle, radius) = (at(dot), 4.0);
        let corners =
            [(middle.0 - radius, middle.1 - radius), (middle.0 + radius, middle.1 + radius)];
        let [a, b] = [(&dot.y, &scatter.y), (&dot.x, &scatter.x)]
            .map(|(value, goal)| format!("{}: {}", goal.title, value.words(goal.unit)));
        sheet.tooltips.push((corners, format!("{a}; {b}")));
    }
    let staircase = staircase(scatter);
    let corners: Vec<_> =
        staircase.into_iter().map(|(a, b)| panel.at(x.coordinate(a), y.coordinate(b))).collect();
    if corners.len() > 1 {
        sheet.line(corners.clone(), FRONT_LINE);
    }
    let shown: Vec<&&Dot> = order.iter().filter(|d| d.role != Role::Other || d.on_front).collect();
    for dot in &shown {
        let color = dot.marker().color;
        let middle = at(dot);
        let bar = |e: &Estimate, s: &Scale, along_x: bool| -> Option<[(f64, f64); 2]> {
            let [Some(low), Some(high)] = e.interval else { return None };
            e.value.is_finite().then(|| {
                [low, high].map(|v| {
                    if along_x {
                        (panel.at_x(s.coordinate(v)), middle.1)
                    } else {
                        (middle.0, panel.at(panel.x.low, s.coordinate(v)).1)
                    }
                })
            })
        };
        for [from, to] in [bar(&dot.x, &x, true), bar(&dot.y, &y, false)].into_iter().flatten() {
            sheet.line(vec![from, to], Stroke::solid(tint(color, 0.55), 1.0));
        }
    }
    for dot in &shown {
        sheet.marker(at(dot), dot.marker());
    }
    let minor = order.iter().filter(|d| d.role == Role::Other && !d.on_front);
    let mut obstacles: Vec<[f64; 4]> = minor.map(|d| around(at(d), 2.0)).collect();
    obstacles.extend(corners.windows(2).map(|ends| {
        let (from, to) = (ends[0], ends[1]);
        let least = (from.0.min(to.0), from.1.min(to.1));
        let most = (from.0.max(to.0), from.1.max(to.1));
        [least.0 - 1.0, most.0 + 1.0, least.1 - 1.0, most.1 + 1.0]
    }));
    label(&mut sheet, &panel, &shown.iter().map(|d| (at(d), **d)).collect::<Vec<_>>(), &obstacles);
    sheet.x_labels(&panel, &x.axis.ticks, &x.title(&scatter.x.title));
    Some(sheet)
}

fn legend(scatter: &Scatter) -> Vec<(Swatch, String)> {
    let mut legend = Vec::new();
    let sample = |role| {
        let of_role = || scatter.dots.iter().filter(move |d| d.role == role);
        let dot = of_role().find(|d| d.feasible).or_else(|| of_role().next())?;
        Some(Swatch::Marked(None, dot.marker()))
    };
    for (role, words) in [
        (Role::Winner, "recommended"),
        (Role::Today, "current settings"),
        (Role::Default, "product defaults"),
    ] {
        legend.extend(sample(role).map(|s| (s, words.to_owned())));
    }
    if scatter.dots.iter().any(|d| d.on_front) {
        let dot = Marker::filled(Shape::Circle, BLUE, 3.6);
        legend.push((Swatch::Marked(Some(FRONT_LINE), dot), "Pareto front".into()));
    }
    let other = |feasible: bool| {
        scatter.dots.iter().any(|d| d.role == Role::Other && !d.on_front && d.feasible == feasible)
    };
    if other(true) {
        legend.push((Swatch::Marked(None, OTHER), "other candidates".into()));
    }
    if other(false) {
        legend.push((
            Swatch::Marked(None, INFEASIBLE),
            "fails a threshold or has too few seeds".into(),
        ));
    }
    if scatter.x.limit.is_some() || scatter.y.limit.is_some() {
        legend.push((Swatch::Bar(tint(ORANGE, 0.16), 1.0), "beyond a threshold".into()));
    }
    legend
}

/// Shades the regions that fail a threshold, draws the limits, and redraws the x-axis on top.
fn shade(sheet: &mut Sheet, panel: &Panel, scatter: &Scatter, x: &Scale, y: &Scale) {
    let fill = tint(ORANGE, 0.16);
    let edge = Stroke::dashed(ORANGE, 1.2, 5.0, 3.0);
    if let Some(limit) = scatter.x.limit {
        let at = panel.at_x(x.coordinate(limit));
        let (from, to) =
            if scatter.x.less_is_better { (at, panel.right) } else { (panel.left, at) };
        sheet.bar((from, panel.top), (to, panel.bottom), fill);
    }
    if let Some(limit) = scatter.y.limit {
        let at = panel.at(panel.x.low, y.coordinate(limit)).1;
        let (from, to) =
            if scatter.y.less_is_better { (panel.top, at) } else { (at, panel.bottom) };
        sheet.bar((panel.left, from), (panel.right, to), fill);
    }
    if let Some(limit) = scatter.x.limit.filter(|l| x.contains(*l)) {
        let at = panel.at_x(x.coordinate(limit));
        sheet.line(vec![(at, panel.top), (at, panel.bottom)], edge);
    }
    if let Some(limit) = scatter.y.limit.filter(|l| y.contains(*l)) {
        let at = panel.at(panel.x.low, y.coordinate(limit)).1;
        sheet.line(vec![(panel.left, at), (panel.right, at)], edge);
    }
    sheet.line(
        vec![(panel.left, panel.bottom), (panel.right, panel.bottom)],
        Stroke::solid(INK, 1.0),
    );
}

/// Returns the corners of the Pareto front for these two goals, in data coordinates, from the best
/// x to the worst.
pub(crate) fn staircase(scatter: &Scatter) -> Vec<(f64, f64)> {
    let signed = |v: f64, goal: &Goal| if goal.less_is_better { v } else { -v };
    let mut front: Vec<(f64, f64)> = scatter
        .dots
        .iter()
        .filter(|d| d.on_front && d.x.value.is_finite() && d.y.value.is_finite())
        .map(|d| (signed(d.x.value, &scatter.x), signed(d.y.value, &scatter.y)))
        .collect();
    front.sort_by(|a, b| a.0.total_cmp(&b.0).then(a.1.total_cmp(&b.1)));
    let mut least = f64::INFINITY;
    front.retain(|p| {
        let better = p.1 < least;
        least = least.min(p.1);
        better
    });
    let mut corners: Vec<(f64, f64)> = Vec::new();
    for (a, b) in front {
        if let Some(&(_, before)) = corners.last() {
            corners.push((a, before));
        }
        corners.push((a, b));
    }
    corners.into_iter().map(|(a, b)| (signed(a, &scatter.x), signed(b, &scatter.y))).collect()
}

/// Left, right, top and bottom of a square about a point.
fn around((x, y): (f64, f64), radius: f64) -> [f64; 4] {
    [x - radius, x + radius, y - radius, y + radius]
}

/// Draws labels next to their markers, starting with the recommended and current settings.
fn label(sheet: &mut Sheet, panel: &Panel, dots: &[((f64, f64), &Dot)], obstacles: &[[f64; 4]]) {
    let frame = [panel.left, panel.right, panel.top, panel.bottom];
    for (dot, own) in labels(frame, dots, obstacles) {
        let at = (own[0], f64::midpoint(own[2], own[3]));
        sheet.sized_text(at, &dot.label, size(dot), Anchor::Start, INK);
    }
}

/// Names are larger than numbers.
fn size(dot: &Dot) -> f64 {
    if dot.role == Role::Other { 9.5 } else { TEXT }
}

/// Places each label where it hides no marker or other label and is clearly closest to its own
/// marker. Names may cover `obstacles`, but numbers may not. A label that cannot be placed is
/// omitted; names also appear in the legend.
fn labels<'a>(
    frame: [f64; 4],
    dots: &[((f64, f64), &'a Dot)],
    obstacles: &[[f64; 4]],
) -> Vec<(&'a Dot, [f64; 4])> {
    let overlaps =
        |a: &[f64; 4], b: &[f64; 4]| a[0] < b[1] && b[0] < a[1] && a[2] < b[3] && b[2] < a[3];
    let inside = |a: &[f64; 4]| {
        a[0] >= frame[0] + 2.0
            && a[1] <= frame[1] - 1.0
            && a[2] >= frame[2] + 1.0
            && a[3] <= frame[3] - 2.0
    };
    let mut taken: Vec<[f64; 4]> =
        dots.iter().map(|(at, d)| around(*at, d.marker().radius)).collect();
    let mut order: Vec<_> = dots.iter().filter(|d| !d.1.label.is_empty()).collect();
    order.sort_by_key(|d| std::cmp::Reverse(d.1.role));
    let mut labels = Vec::new();
    for &(at, dot) in order {
        let ((px, py), size) = (at, size(dot));
        let named = dot.role != Role::Other;
        let (width, gap) = (text_width(&dot.label, Font::regular(size)), dot.marker().radius + 4.0);
        let clear = |own: &[f64; 4]| {
            let others = dots.iter().filter(|(other, _)| *other != at);
            others.map(|(other, _)| distance(own, *other)).all(|far| far > 1.25 * distance(own, at))
        };
        let places: Vec<(usize, [f64; 4])> = [gap, gap + 7.0, gap + 14.0]
            .into_iter()
            .enumerate()
            .take(if named { 3 } else { 1 })
            .flat_map(|(far, gap)| {
                [
                    (gap, -gap),
                    (-gap - width, -gap),
                    (gap, gap),
                    (-gap - width, gap),
                    (gap + 3.0, 0.0),
                    (-width / 2.0, -gap - 6.0),
                    (-width / 2.0, gap + 6.0),
                    (-gap - width - 3.0, 0.0),
                    (-width / 4.0, -gap - 6.0),
                    (-width / 4.0, gap + 6.0),
                    (-width * 0.75, -gap - 6.0),
                    (-width * 0.75, gap + 6.0),
                ]
                .map(|(dx, dy)| {
                    let (left, middle) = (px + dx, py + dy);
                    (far, [left, left + width, middle - size / 2.0, middle + size / 2.0])
                })
            })
            .filter(|(_, own)| inside(own) && clear(own) && !taken.iter().any(|t| overlaps(own, t)))
            .collect();
        // Covering an obstacle costs less than moving one step away from the marker.
        let hidden = |own: &[f64; 4]| obstacles.iter().filter(|b| overlaps(own, b)).count();
        let best = places.iter().map(|(far, own)| (2 * hidden(own) + 3 * far, own));
        let best = best.min_by_key(|(cost, _)| *cost).filter(|(cost, _)| named || *cost == 0);
        if let Some((_, &own)) = best {
            taken.push(own);
            labels.push((dot, own));
        }
    }
    labels
}

/// Returns the distance from a point to a rectangle.
fn distance(from: &[f64; 4], (x, y): (f64, f64)) -> f64 {
    let beyond = |low: f64, high: f64, at: f64| (low - at).max(at - high).max(0.0);
    beyond(from[0], from[1], x).hypot(beyond(from[2], from[3], y))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn dot(x: f64, y: f64, on_front: bool) -> Dot {
        let estimate = |value| Estimate { value, interval: [None, None] };
        let (role, label) = (Role::Other, String::new());
        Dot { x: estimate(x), y: estimate(y), feasible: true, on_front, role, label }
    }

    /// The markers of today's and the recommended settings are often near each other, with labels
    /// wider than the distance between them.
    #[test]
    fn a_label_lies_nearest_to_its_own_marker() {
        let named = |role, label: &str| Dot { role, label: label.into(), ..dot(0.0, 0.0, true) };
        let winner = named(Role::Winner, "recommended");
        let today = named(Role::Today, "today, defaults");
        let mut written = 0;
        for step in 0..400 {
            let at = (160.0 + f64::from(step % 20) * 4.0, 100.0 + f64::from(step / 20) * 4.0);
            let dots = [((200.0, 140.0), &winner), (at, &today)];
            for (dot, own) in labels([40.0, 380.0, 20.0, 260.0], &dots, &[]) {
                let far = |of: &Dot| {
                    let (at, _) = dots.iter().find(|d| d.1.role == of.role).expect("a dot");
                    distance(&own, *at)
                };
                let other = if dot.role == Role::Winner { &today } else { &winner };
                let coincide = at == (200.0, 140.0);
                assert!(coincide || far(dot) < far(other), "{at:?}: {} is another's", dot.label);
                written += 1;
            }
        }
        assert!(written > 700, "{written} of 800 labels found a place");
    }

    #[test]
    fn the_stair_turns_at_the_worse_corner_whichever_way_is_better() {
        let goal = |less| Goal {
            title: String::new(),
            unit: Unit::Count,
            less_is_better: less,
            limit: None,
        };
        for (less, points, wanted) in [
            ((true, true), [(1.0, 9.0), (4.0, 2.0)], [(1.0, 9.0), (4.0, 9.0), (4.0, 2.0)]),
            ((true, false), [(1.0, 2.0), (4.0, 9.0)], [(1.0, 2.0), (4.0, 2.0), (4.0, 9.0)]),
            ((false, true), [(1.0, 2.0), (4.0, 9.0)], [(4.0, 9.0), (1.0, 9.0), (1.0, 2.0)]),
            ((false, false), [(1.0, 9.0), (4.0, 2.0)], [(4.0, 2.0), (1.0, 2.0), (1.0, 9.0)]),
        ] {
            // Three candidates that are no corners: one off the front, one with an infinite value,
            // and one that is on the front only because of a third goal.
            let worse = if less.1 { 9.5 } else { 1.5 };
            let mut dots = vec![dot(2.0, 5.0, false), dot(f64::INFINITY, 1.0, true)];
            dots.push(dot(if less.0 { 4.5 } else { 0.5 }, worse, true));
            dots.extend(points.map(|(x, y)| dot(x, y, true)));
            let (x, y) = (goal(less.0), goal(less.1));
            let scatter = Scatter { title: String::new(), subtitle: String::new(), x, y, dots };
            assert_eq!(staircase(&scatter), wanted, "{less:?}");
        }
    }
}
