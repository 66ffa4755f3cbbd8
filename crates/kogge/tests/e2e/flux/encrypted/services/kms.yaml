apiVersion: v1
kind: Secret
metadata:
    name: db
stringData:
    password: ENC[AES256_GCM,data:5NeaOSstNA==,iv:2NaLiciJB/D+LqRwiKHn9AVHjXagMaqqYfNghkl70uc=,tag:FYgqMBhfC19g7kMdXZknLA==,type:str]
sops:
    encrypted_regex: ^stringData$
    kms:
        - arn: arn:aws:kms:eu-west-1:123456789012:key/32877ef9-172f-441d-b592-d0cd7a00b7da
          aws_profile: ""
          context:
            team: shop
          created_at: "2026-12-28T12:04:24Z"
          enc: MzI4NzdlZjktMTcyZi00NDFkLWI1OTItZDBjZDdhMDBiN2RhCQ24yyBRDZUjgdKmI88/6YyA6uVpoQ6aQ8JdOJBXbNmEoGcY48uaSJDi+b1bzcSi9DVT6SZZvCrouZd5
          role: arn:aws:iam::123456789012:role/sops
    lastmodified: "2026-12-28T12:04:24Z"
    mac: ENC[AES256_GCM,data:86bouQgwtVJ8Opx1kLQ9JcVqEFIJuBiZLxkJXm+LWlz2pMLJeGxFF+3E19MrAw6C2XHlMBC2jS7DoTJDQ0j3hjH7VckUqvY/5+bBgk8by+QS7QLgpOV3hRNJXmKYeZxqeEhxyE9ZyV5mz6wVZrGJ1I27HPGkfZWm8UW0cQVkmOM=,iv:SG72PqzZC3e7fM1HvOBnL9VRh3t1D4Sq1l/t6AT+SVY=,tag:JpIBRLLKmm5DmvFDqVhrsw==,type:str]
    version: 3.13.1
