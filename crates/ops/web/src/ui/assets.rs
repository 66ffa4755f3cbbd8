//! The style sheet, the script and the icon. They are part of the binary.

use std::sync::LazyLock;

use crate::text::hash;

pub struct Asset {
    pub path: &'static str,
    pub media_type: &'static str,
    pub content: &'static str,
}

pub const STYLE: Asset = Asset {
    path: "/ui/console.css",
    media_type: "text/css; charset=utf-8",
    content: concat!(
        include_str!("../../assets/layout.css"),
        include_str!("../../assets/parts.css"),
        include_str!("../../assets/pictures.css"),
        include_str!("../../assets/reports.css"),
    ),
};

pub const SCRIPT: Asset = Asset {
    path: "/ui/console.js",
    media_type: "text/javascript; charset=utf-8",
    content: include_str!("../../assets/console.js"),
};

pub const ICON: Asset = Asset {
    path: "/ui/icon.svg",
    media_type: "image/svg+xml",
    content: include_str!("../../assets/icon.svg"),
};

pub const ALL: [Asset; 3] = [STYLE, SCRIPT, ICON];

impl Asset {
    pub fn url(&self) -> String {
        static VERSION: LazyLock<String> =
            LazyLock::new(|| hash(&ALL.map(|it| it.content).concat()));
        format!("{}?v={}", self.path, &VERSION[..10])
    }
}
