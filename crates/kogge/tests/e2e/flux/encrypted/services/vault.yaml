apiVersion: v1
kind: Secret
metadata:
    name: db
stringData:
    password: ENC[AES256_GCM,data:DbXWkKbNVw==,iv:FQoWabhHVHX23gRVQKXGHHBxB3/eRRBfjbelXIpef1E=,tag:NGHxPiCpA6KMq9GdPvmvlQ==,type:str]
sops:
    encrypted_regex: ^stringData$
    hc_vault:
        - created_at: "2026-12-28T12:04:25Z"
          enc: vault:v1:G60OyxCh0BvWLTSkQ/JCqeMROMRwoI+you49laJP/vOoyWtvoh4PsfzT/r9qHMEiNubZafnotWJa6SDw
          engine_path: team/sops
          key_name: shop
          vault_address: http://127.0.0.1:18200
    lastmodified: "2026-12-28T12:04:25Z"
    mac: ENC[AES256_GCM,data:EYPHa99gUr5uNJUrTtZ5tRGQzS+b7vwea4Xan3//QJH2ybKaj9NsF8xholXzBqBiJPeP6PUP7nQJx8ScSG6prUR3/wzOy0heQPZguPgUh/uHI9teXBQJlckpPbVnwJTmMQiBoWH1ebyTECBgbkHqw+NNo4bmhIaf4s9uWDShbLU=,iv:RCiv11hDB/ZaCXxxwsoqR3JHUCuIqcFcmSeFyeddTpM=,tag:7zu4XzdSxkKgX3j7e1QsRw==,type:str]
    version: 3.13.1
