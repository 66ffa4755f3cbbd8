kind: Secret
metadata:
    name_x: db
stringData:
    #ENC[AES256_GCM,data:30BMeDiq+tUq,iv:F9H7Yn1x+ZfHaFtIk7aQEansHin7BaGBGkWUTarPEFQ=,tag:pmlxkfNN6zgyOJ+Fa1at6w==,type:comment]
    password: ENC[AES256_GCM,data:YLObd8ebaQ==,iv:5B4zxXvD0THgJt1EbCzI+d6epmP8Ird1pdrkr8nV9kM=,tag:Zm1yhoWRP8D3AgpRGjaNvw==,type:str]
    user: ENC[AES256_GCM,data:GOgqrgM=,iv:81ObmgreQ0XTpzCJaM9zwAIDbUG684OzeXAEkm2MAzc=,tag:qSBuIXeps1xRQtyh44XQbA==,type:str]
sops:
    age:
        - enc: |
            -----BEGIN AGE ENCRYPTED FILE-----
            YWdlLWVuY3J5cHRpb24ub3JnL3YxCi0+IFgyNTUxOSBqaTlxa3ZsRnpNSENyTHZZ
            bksrQzRvMHBzczl5RUErcVBhWkFYVDA4NGdZCnFXazBSeWgrd3VGdllaM3ZRWkpw
            a1lvT05JUnRJYmZvR2VwYVEwbEVxNDgKLS0tIGthUmR2alVVMmI0Y0JUWm5XMTYy
            cnMvaGs5Z25BNWRjYlJaaGc2V0NMZDQK7UAH8lQq7zpBZfZbb/ldsOmIx0Fc4p9I
            n0MbKU4QfNkhs3ZVyHiV92+yf8VKEJZkOZ7whc0T+A8gzCKCsuuxcg==
            -----END AGE ENCRYPTED FILE-----
          recipient: age1pr50j2gwydskckcgk20dtnjw84mtwfrehym4cev2cpmhddrfas0swc23hy
    encrypted_suffix: Data
    lastmodified: "2026-12-25T18:28:21Z"
    mac: ENC[AES256_GCM,data:VZH8xuq6faUErYbxEBtzNViumSsZh8grFh72fKI+Fo2rp8p91IRd65CLfQclchPeKpEKQxarX8/dChCgZxS4HAhLoZv9ME+wuwkLeJDQ5UfuPEgLNaJgLcfJL+pREO0tT0RiXNi0nooxRXFSYeEojhAn9fD162r1tsfdS/cNqC4=,iv:DCcmck4evQ0350Zj1zBUVKBCJ29lwYMZKdp+DF9yq4M=,tag:+aAy0ZdRkbnA3YkiigimFg==,type:str]
    mac_only_encrypted: true
    version: 3.13.1
