apiVersion: v2
name: shop
description: A chart with hooks, a test, a definition and a lookup
version: 1.0.0
appVersion: "1"
