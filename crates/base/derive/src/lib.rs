//! `#[derive(HasSchema)]`, which gives a type of `kogge_api` its served schema.
//!
//! The names are serde's. The first paragraph of a doc comment is the description that `kubectl
//! explain` shows. Each entry of `#[schema(..)]` is a method of `kogge_api`'s builder, such as
//! `not_empty` or `default("10m")`. Two entries are special: `with(f)` on a field takes the schema
//! from `f(description)`, and `list(f)` on a struct takes that of its lists from `f()`.

use proc_macro2::TokenStream;
use quote::quote;
use syn::{
    Attribute, Data, DeriveInput, Error, Expr, ExprLit, Field, Lit, Meta, Token,
    punctuated::Punctuated,
};

#[proc_macro_derive(HasSchema, attributes(schema))]
pub fn derive(input: proc_macro::TokenStream) -> proc_macro::TokenStream {
    let code = syn::parse(input).and_then(|input| implement(&input));
    code.unwrap_or_else(Error::into_compile_error).into()
}

fn implement(input: &DeriveInput) -> syn::Result<TokenStream> {
    let name = &input.ident;
    let about = description(&input.attrs);
    let case = serde_text(&input.attrs, "rename_all")?;
    let schema = match (&input.data, case.as_deref()) {
        (Data::Struct(data), None | Some("camelCase")) => {
            let fields = data.fields.iter().map(|field| add_field(field, case.is_some()));
            let fields = fields.collect::<syn::Result<TokenStream>>()?;
            quote!(crate::schema::object(#about, []) #fields)
        }
        (Data::Enum(data), None) => {
            let word = |variant: &syn::Variant| {
                Ok(serde_text(&variant.attrs, "rename")?.unwrap_or(variant.ident.to_string()))
            };
            let words = data.variants.iter().map(word).collect::<syn::Result<Vec<_>>>()?;
            quote!(crate::schema::one_of(#about, &[#(#words),*]))
        }
        _ => return Err(Error::new_spanned(name, "only a struct may have rename_all: camelCase")),
    };
    let (list, calls) = options(&input.attrs, "list")?;
    let list = list.map(|list| quote!(fn list() -> crate::schema::Schema { #list() }));
    Ok(quote! {
        impl crate::schema::HasSchema for #name {
            fn schema() -> crate::schema::Schema { #schema #calls }
            #list
        }
    })
}

/// Returns the call that adds a field to the schema of its struct.
fn add_field(field: &Field, is_camel_case: bool) -> syn::Result<TokenStream> {
    let ty = &field.ty;
    let about = description(&field.attrs);
    let of_type = quote!(<#ty as crate::schema::HasSchema>::schema());
    if entries(&field.attrs, "serde")?.iter().any(|entry| entry.path().is_ident("flatten")) {
        return Ok(quote!(.flatten(#of_type)));
    }
    let ident = field.ident.as_ref().ok_or(Error::new_spanned(field, "a field needs a name"))?;
    let name = if is_camel_case { camel_case(&ident.to_string()) } else { ident.to_string() };
    let name = serde_text(&field.attrs, "rename")?.unwrap_or(name);
    let (with, calls) = options(&field.attrs, "with")?;
    let schema = match with {
        Some(with) => quote!((#with)(#about)),
        None if about.is_empty() => of_type,
        None => quote!(#of_type.about(#about)),
    };
    Ok(quote!(.fields([(#name, #schema #calls)])))
}

/// Splits `#[schema(..)]` into the argument of the entry `special` and the calls of the builder.
fn options(attrs: &[Attribute], special: &str) -> syn::Result<(Option<TokenStream>, TokenStream)> {
    let mut argument = None;
    let mut calls = TokenStream::new();
    for entry in entries(attrs, "schema")? {
        match entry {
            Meta::List(call) if call.path.is_ident(special) => argument = Some(call.tokens),
            Meta::Path(method) => calls.extend(quote!(.#method())),
            call => calls.extend(quote!(.#call)),
        }
    }
    Ok((argument, calls))
}

/// Returns the entries of all attributes with this name.
fn entries(attrs: &[Attribute], name: &str) -> syn::Result<Vec<Meta>> {
    let mut all = Vec::new();
    for attribute in attrs.iter().filter(|attribute| attribute.path().is_ident(name)) {
        all.extend(attribute.parse_args_with(Punctuated::<Meta, Token![,]>::parse_terminated)?);
    }
    Ok(all)
}

fn serde_text(attrs: &[Attribute], key: &str) -> syn::Result<Option<String>> {
    Ok(entries(attrs, "serde")?.iter().find_map(|entry| text_of(entry, key)))
}

/// Returns the text of `key = "text"`.
fn text_of(entry: &Meta, key: &str) -> Option<String> {
    match &entry.require_name_value().ok().filter(|pair| pair.path.is_ident(key))?.value {
        Expr::Lit(ExprLit { lit: Lit::Str(text), .. }) => Some(text.value()),
        _ => None,
    }
}

fn description(attrs: &[Attribute]) -> String {
    let lines = attrs.iter().filter_map(|attribute| text_of(&attribute.meta, "doc"));
    lines.take_while(|line| !line.is_empty()).collect::<String>().trim().to_owned()
}

fn camel_case(name: &str) -> String {
    let mut words = name.split('_');
    let first = words.next().unwrap_or_default().to_owned();
    words.fold(first, |name, word| name + &word[..1].to_uppercase() + &word[1..])
}
