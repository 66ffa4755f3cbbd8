apiVersion: v1
kind: Secret
metadata:
    name: db
stringData:
    password: ENC[AES256_GCM,data:56cVmZBd6CvNBQ==,iv:Xk6tPaW9wTrowsukEMpe8JFfmm3MbTsHqB/4m2sVNCU=,tag:tg/o+G1XAsbKfVyun+Edqg==,type:str]
sops:
    age:
        - enc: |
            -----BEGIN AGE ENCRYPTED FILE-----
            YWdlLWVuY3J5cHRpb24ub3JnL3YxCi0+IFgyNTUxOSBucDlDbGxsRVczZkdOMzUw
            K3dBM1dJa0p5OW5SbisrTGZncU9jV2xIMndBCkllaVhqRGxMWi8xYk0zeUZxeTFO
            c3dtQXVHK2ZYRFY1bW5rdEVnMGUrRGsKLS0tIHVvdStuYWJsMzZtZENxRCtzNmsv
            S01DeVZMdVMxcnBPZjJESkVYVW0xMVEKZT+Fgebr0XYQO9VT9R+1ElUNW1bLrqBq
            FVU8Df+/7w2fZ5Q40K+X0pAWb+wEj0DpDJIoMCY545zWwn8Bdv199w==
            -----END AGE ENCRYPTED FILE-----
          recipient: age1fuvhu3ewrldnmrg503732la3e9x7xdvqart40jnezzvp3zvqp43qjnwf28
    encrypted_regex: ^(data|stringData)$
    lastmodified: "2026-12-25T18:42:38Z"
    mac: ENC[AES256_GCM,data:RZyqmzGLj9rAZq/XO+VBfyOOBJdF4o/rKOGn9l9YeeKAV8yV2ix/okiSs/jfmVn31wlo8UKXG4Q/cYNLj+zKdGwlWWT2S0QcY1CDzWNmVh4O9A+j+EHVyEdwjM4s3cauv22ecO4XwgnrJpbwNt2j+KMzyrekFTjPXMB6ckuK27s=,iv:V84kNNOKjXhVTdSx09JM5GOcr2KBmcPBGr1suilvwtI=,tag:tfV/9z1aFenGyeNSaxRbsw==,type:str]
    version: 3.13.1
