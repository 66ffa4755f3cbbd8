//! Reads the files of a packed chart, with those of its packed subcharts.

use kogge_fetch::archive;

/// Helm's limit for a chart after decompression, in bytes. All subcharts share it here.
const LARGEST: u64 = 100 << 20;
const DEEPEST: usize = 8;

/// Calls `visit` with the path and the content of each file, until it fails.
pub(crate) fn walk(
    chart: &[u8],
    mut visit: impl FnMut(&str, &[u8]) -> Result<(), String>,
) -> Result<(), String> {
    let mut charts = vec![(chart.to_vec(), 0)];
    let mut space = LARGEST;
    while let Some((chart, depth)) = charts.pop() {
        let files = archive::read(chart.as_slice(), space);
        for (path, content) in files.map_err(|it| format!("could not unpack the chart: {it}"))? {
            space = space.saturating_sub(content.len() as u64);
            let is_subchart = path.rsplit(['/', '\\']).nth(1) == Some("charts")
                && path.rsplit('.').next() == Some("tgz");
            if is_subchart && depth == DEEPEST {
                return Err(format!("the chart has more than {DEEPEST} levels of subcharts"));
            } else if is_subchart {
                charts.push((content, depth + 1));
            } else {
                visit(&path, &content)?;
            }
        }
    }
    Ok(())
}
