//! Combines the shares of a data key that is split among key groups (Shamir's secret sharing).
//!
//! Each byte of the key is the value at 0 of a polynomial over the field of AES. A share has the
//! values of these polynomials at one point, and then that point.

/// Returns `None` if the shares differ in length or have the same point.
pub(crate) fn combine(shares: &[Vec<u8>]) -> Option<Vec<u8>> {
    let shares: Vec<(&u8, &[u8])> =
        shares.iter().map(|it| it.split_last()).collect::<Option<_>>()?;
    let (_, first_values) = shares.first()?;
    let mut key = vec![0; first_values.len()];
    for (index, (point, values)) in shares.iter().enumerate() {
        // Lagrange's weight of this share at 0. In this field, subtraction is XOR.
        let mut weight = 1;
        for (_, (other, _)) in shares.iter().enumerate().filter(|(at, _)| *at != index) {
            weight = multiply(weight, multiply(**other, inverse(**other ^ **point)?));
        }
        if values.len() != key.len() {
            return None;
        }
        key.iter_mut().zip(*values).for_each(|(sum, value)| *sum ^= multiply(weight, *value));
    }
    Some(key)
}

/// Has no branch that depends on its arguments.
fn multiply(mut a: u8, b: u8) -> u8 {
    let mut product = 0;
    for bit in 0..8 {
        product ^= a & ((b >> bit) & 1).wrapping_neg();
        a = (a << 1) ^ (0x1b & (a >> 7).wrapping_neg());
    }
    product
}

fn inverse(a: u8) -> Option<u8> {
    (1..=255).find(|it| multiply(a, *it) == 1)
}
