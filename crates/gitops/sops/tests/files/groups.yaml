kind: ENC[AES256_GCM,data:BaPsfQQa,iv:ZOWNMcpmLAwa9PImOjv/0wvdMqbHjCC2dSjqScaYi+g=,tag:rqHiEipIk2Dewp0HEj26TA==,type:str]
metadata:
    name_x: ENC[AES256_GCM,data:xVc=,iv:TK7KKWpS3sR87lfhZbg5tS/0V1wRqimG04iX+k+jrBA=,tag:CkE0qzHXyD4vBvj77Xhucw==,type:str]
stringData:
    #ENC[AES256_GCM,data:ed27cxEki8uv,iv:OgOD30WhZj4UUPMytyLRKfdBotxuMZ7YtyIN6V3FtYg=,tag:w8ILhmKiXJpIFAlouM5vAQ==,type:comment]
    password: ENC[AES256_GCM,data:HsZdVqtzTQ==,iv:Qf9/+CTAfYxyIroG9NIKMFzbyTap46q8j8U1QPFlYpo=,tag:AshB0WmUgcB7h6FQ069lEA==,type:str]
    user: ENC[AES256_GCM,data:HmRsN3s=,iv:TRCOVekR4Y3TBBeLNrJyNBcRQkvr0uO3Ns7ltyMr2dc=,tag:YCGw4If+ONiJL56qcN9fHA==,type:str]
sops:
    key_groups:
        - age:
            - enc: |
                -----BEGIN AGE ENCRYPTED FILE-----
                YWdlLWVuY3J5cHRpb24ub3JnL3YxCi0+IFgyNTUxOSBOaXZRdG1ETmZSNU01d1U2
                WEgxdUU2aG1HTHphZmErYzBuQ3loNzdRWWwwCjkvbGZMTzROMGt5RkVCeHhzWldT
                cytEYkd1dm1NRjJ5RXRORFpPZlc0MzQKLS0tIElxWVdZejN0aU9mOUwzK3hrZkhW
                ejc2Z1Q0Z3RoRjE0ZVYrbTFDdWxUR1UK5hx1Y5zCbuJ4Z705NpObRqom0WL/FZAe
                OMesQzFTrHpF2xQNgPj/Yeme+y4xcrRbETIdrUsrMxyPWEKBGvA+5fY=
                -----END AGE ENCRYPTED FILE-----
              recipient: age1pr50j2gwydskckcgk20dtnjw84mtwfrehym4cev2cpmhddrfas0swc23hy
          hc_vault: []
        - age:
            - enc: |
                -----BEGIN AGE ENCRYPTED FILE-----
                YWdlLWVuY3J5cHRpb24ub3JnL3YxCi0+IFgyNTUxOSBDUWR5NWx3Yncycnl3ck5o
                bUtrSXZOdlk5RXVRRDlWSFBpQzJwQ240dFg4CithUlNVbTFCcWFNZ2FNRjlhSWVm
                V0FoMXRsWDFSWFZJd2c5dEpOT21oZXcKLS0tIDlKdzU1dGNVcGR6M2p1a2FBMUNE
                ZjdERWJwYkcrMUNDSm5FMEZCWVFrMWsKgLRkfFmweVYn0n78kwbC5rZucjPISNE2
                0g+G2+nfS9jzaGPRgr/+C8KAywsH9SBOOk4aRwPkfiAOr7UIuFjIb3Y=
                -----END AGE ENCRYPTED FILE-----
              recipient: age1en4pe5cqp3wnwkhr7jr33ec357cxqjtmfpylucca9xm6vvnerf3q8f00gq
          hc_vault: []
        - age:
            - enc: |
                -----BEGIN AGE ENCRYPTED FILE-----
                YWdlLWVuY3J5cHRpb24ub3JnL3YxCi0+IFgyNTUxOSBnc3FubWR2M1BxbWU1bWtY
                bW1TS0JzUmZ1UVduWW83K21sWUtDWFQ0MXlnCkxwNUtVcDh4TjRySm9XZzY3STBx
                OUlvSEVYMmpFeFdGSlk3TFVzcWhOYWcKLS0tIFNBSmo0ZmdGVjN3UnBMYU5QODNO
                TG05c3lBeG1JY2JKR1Q1NTZTY1FYK0kKkvJ/GQI0H+MEXCCyK77f0UsoUb9eQ85Q
                cBJ/78unPTnR+1a5l/AfKxIsD7hBxT5dGdcC2jAyWNFJoYzcmpbLoEo=
                -----END AGE ENCRYPTED FILE-----
              recipient: age1sx5xraypydlwmmrg8r35qflach04lns3alx8ytrjg0dt7llnppnqn2k9uk
          hc_vault: []
    lastmodified: "2026-12-25T18:28:21Z"
    mac: ENC[AES256_GCM,data:FYDfuM+rH5ng4X5cKVisOhgiTt1TON1cW9H4Gv1SdyAwbjuADflNTgYI6gvyvY8jjqsImURKl5VWcoCuOljbEvZ5ygeV/v56MsCuUYvHOJBzpzAnRSwazlvRoudRjuNk2SxWCF+EK5PrDiegx2+2nYJmwxdv2lKXXX4+1QN+gzk=,iv:APemsthKi3STECBFYq0ki2xTKD2A01NdvG/ixiRCjao=,tag:WJkrRPTC5P8tjgGmhY7i/w==,type:str]
    shamir_threshold: 2
    unencrypted_suffix: _unencrypted
    version: 3.13.1
