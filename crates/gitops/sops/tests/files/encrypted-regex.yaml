kind: Secret
metadata:
    name_x: db
stringData:
    #ENC[AES256_GCM,data:5eAHhZBeXdX5,iv:aHh270j9q/sSMdh7M6OMZJDJAiN8/W3pJZFmXzFrjh4=,tag:ukvuc7gR9/EvXZQLl1w+Yw==,type:comment]
    password: ENC[AES256_GCM,data:gu10kTocmA==,iv:dslQXYE/EeKoOzNoPmgX4Qg/rCoy5rzEJxcFAKJT1jk=,tag:h8F7XEAo9X+eLtsFEGEdSw==,type:str]
    user: ENC[AES256_GCM,data:Jky9Sn4=,iv:8rIZtSmiPwb0norfxuVKvFlhZzV05sPGhluyl3VB99w=,tag:rV9Y+r6p+OISbWAESQFY9A==,type:str]
sops:
    age:
        - enc: |
            -----BEGIN AGE ENCRYPTED FILE-----
            YWdlLWVuY3J5cHRpb24ub3JnL3YxCi0+IFgyNTUxOSAxVGY0dnpBRXJUTFpLMzgy
            YUdCRUl0bGN6a2ZsNVJsZW83dlg4cTF3MXlrCmxmS1JQOWZ0RDF5L0NYMkVtOEV6
            TUMwRDRsVGlPdzk4Y2pnNWM1Z2p1dUUKLS0tIEE4MW1GSDhDQlUyci9vQnd0M1FL
            ZVFiYUxQYmlsNmZyWUtSK1dpbGpBRzQKDrXNzuSX8KqEouRPDSJq1IcAVGSW6TPw
            UAkpakkZ3vNTv52+ctDxC3lJBP9xzQ83EQBJHRewZUNRnQ3OrEyDOQ==
            -----END AGE ENCRYPTED FILE-----
          recipient: age1pr50j2gwydskckcgk20dtnjw84mtwfrehym4cev2cpmhddrfas0swc23hy
    encrypted_regex: (?i)^(data|stringdata)$
    lastmodified: "2026-12-25T18:28:21Z"
    mac: ENC[AES256_GCM,data:0KUXWI7rdbLlZCIp6uarXw9bZm4Ub/xD5Y/nH0EhU3LJVKLfGAHX7kmzvkt2Xf1xIm7BA0lAUGK3ZlPqkNZTWtiGLzTyfj6yFFHssAl26xMwh7OdHCT0/65Y+xW46V80PuRTFHWe5gRnt+2JX/acB2yK37ARbqXy1qv+8ypGnVw=,iv:SeeLP2x6Lx5tLhxdyzPP3cr06lnFUCqusMaTlpNzZXg=,tag:Ehlw4/yRPfUX/j+jWBcqNQ==,type:str]
    version: 3.13.1
