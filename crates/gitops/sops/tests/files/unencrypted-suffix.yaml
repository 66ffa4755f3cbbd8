kind: ENC[AES256_GCM,data:hWyqiWr2,iv:S6QdWxhmT9PvSjM6gl4q1VKSTJVSt0qEEiGJYBsL9gw=,tag:N8LcYFmqMV58T0dpmkRHeQ==,type:str]
metadata:
    name_x: db
stringData:
    #ENC[AES256_GCM,data:F1TLqMPx1UVn,iv:pqD4iznjKv+JnK24wUyvlAHLz2AimCAC2L9wTg7PmN0=,tag:Cf/WCkgExrmhUrhYjYSIfA==,type:comment]
    password: ENC[AES256_GCM,data:e42TyxKbRQ==,iv:h8Vp90rg7jaDuO5mb2dyvWybUnkLCpIjpr3hSI1xNKY=,tag:ZWQ+ogBTwlTUWgirkk5Yew==,type:str]
    user: ENC[AES256_GCM,data:U/DIYZ8=,iv:KNo8dduQFS/f2mr90Y2pOkgeQoC9pWhPMMNdPvQYqg8=,tag:cjxkCoHmNAfJ26wz6Ff5GA==,type:str]
sops:
    age:
        - enc: |
            -----BEGIN AGE ENCRYPTED FILE-----
            YWdlLWVuY3J5cHRpb24ub3JnL3YxCi0+IFgyNTUxOSBGMm90VW8vblJYN25DSDdv
            T0lqRVFzd0V2SE9kZUZsUEd1WXdSTnJRdkc4Ck5uUDdhSVJsaTZNWGR3NzBxekx6
            UmlwZjg0eGVjLzdFdDRLOG1EWDFrMlkKLS0tIEhZT0k3THl0RUp2RTQxQzJ5Q05u
            MnZzWlhIcUNWVUdIcVlJRkkvVmNDN0kKfnyGECnDmIr7Gg/oBWO6jgBpcBi5L8tG
            2ONg5MyXWtEKM8S0rXDJPxF00/fxApkXNDC7ml9cEjcEJMebf+NbsQ==
            -----END AGE ENCRYPTED FILE-----
          recipient: age1pr50j2gwydskckcgk20dtnjw84mtwfrehym4cev2cpmhddrfas0swc23hy
    lastmodified: "2026-12-25T18:28:21Z"
    mac: ENC[AES256_GCM,data:qsVFuM/QDQAURI1Kf+dBNYCnIgY6Vyfbz28vSYB7CP68EThzvXRX1pzPOyjx+QG1lifMDvnIqQjK3nt4iIvCStu2V1kKx9sWJ9I0pgIB5WKx+gouNc0MrKE7n/ZjXOHLnJszeESJN23BF9YFgdCiVB38BZ9zH1y27XXKaFW6Y3s=,iv:SO7YslrrjhPaRB/Dxo5fwpeGL+/iStTrZCoYNDFDMaE=,tag:Jj0T86OdtrjnR3YmoByYwA==,type:str]
    unencrypted_suffix: _x
    version: 3.13.1
