//! Changes one component of an image: `[registry/]repository[:tag|@digest]`.

use super::spec::{ImageComponent, ImageOverrider, PatchOperator};

/// A name has at most 255 bytes, and a SHA-512 digest 135.
const MAX_BYTES: usize = 400;

/// Returns the changed image. `None` if it is invalid before or after the change.
pub(super) fn change(image: &str, overrider: &ImageOverrider) -> Option<String> {
    let [mut registry, mut repository, mut version] = split(image)?.map(str::to_owned);
    // As in Karmada, a suffix such as `-arm` skips an image without a tag.
    let is_skipped = overrider.component == ImageComponent::Tag
        && separator(&format!("{version}{}", overrider.value)).is_none();
    let component = match overrider.component {
        ImageComponent::Registry => &mut registry,
        ImageComponent::Repository => &mut repository,
        ImageComponent::Tag => &mut version,
    };
    match overrider.operator {
        PatchOperator::Add if is_skipped => {}
        PatchOperator::Add => component.push_str(&overrider.value),
        PatchOperator::Remove => component.clear(),
        PatchOperator::Replace => component.clone_from(&overrider.value),
    }
    let slash = if registry.is_empty() { "" } else { "/" };
    let separator = if version.is_empty() { "" } else { separator(&version)? };
    let changed = format!("{registry}{slash}{repository}{separator}{version}");
    split(&changed).is_some().then_some(changed)
}

/// Returns the registry, the repository, and the tag or digest. As in Karmada, a digest beside a
/// tag is dropped.
fn split(image: &str) -> Option<[&str; 3]> {
    let (name, digest) = image.split_once('@').unwrap_or((image, ""));
    let is_host = |it: &str| it == "localhost" || it.contains(['.', ':']);
    let (registry, rest) =
        name.split_once('/').filter(|(first, _)| is_host(first)).unwrap_or(("", name));
    let (repository, version) = rest.split_once(':').unwrap_or((rest, digest));
    let is_valid = image.len() <= MAX_BYTES && repository.split('/').all(is_word);
    is_valid.then_some([registry, repository, version])
}

/// Returns `:` for a tag and `@` for a digest. `None` for other text.
pub(super) fn separator(version: &str) -> Option<&'static str> {
    let Some((algorithm, hex)) = version.split_once(':') else {
        return (is_word(version) && version.len() <= 128).then_some(":");
    };
    let is_hash = hex.len() >= 32 && hex.bytes().all(|it| it.is_ascii_hexdigit());
    (algorithm.starts_with(char::is_alphabetic) && is_word(algorithm) && is_hash).then_some("@")
}

fn is_word(text: &str) -> bool {
    let is_allowed = |it: char| it.is_ascii_alphanumeric() || "_.-".contains(it);
    !text.is_empty() && !text.starts_with(['.', '-']) && text.chars().all(is_allowed)
}
