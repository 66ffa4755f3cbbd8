apiVersion: v1
kind: ConfigMap
metadata:
    name: settings
data:
    token: ENC[AES256_GCM,data:C/OM5xF/iBYQX8r3tA==,iv:J/QHBCutHxoj9pRwXsnVgR/vz6pzNCzcrNQrF0BGrYA=,tag:+kLGmFlx6nAKwtn9tB89Cg==,type:str]
sops:
    age:
        - enc: |
            -----BEGIN AGE ENCRYPTED FILE-----
            YWdlLWVuY3J5cHRpb24ub3JnL3YxCi0+IFgyNTUxOSBkM3N4UkVjWlROVTBOUzlO
            cHJYR0tSK2RxREpMbGdUTFp1UkxvSnBXTFVVCnN5YVpMQXZyOG9Jbk5XZVZXbHhh
            VXFqSGtkODR3aSthNFNVbVF6dEpGbmcKLS0tIE1RYjNuRHdoTEh3dmkzZ0kxYlF0
            c1lLWFlWN2RjNEwrclhJZWl4YkYzb0EKY9k5ClK8cnAkMwmWRnoQxVQkfhHLoTPF
            xvjEltp51/+yoTJfrkcaYN4LY/Ap1Tv9/8yX0C/vnY3m+7xeS2DWWw==
            -----END AGE ENCRYPTED FILE-----
          recipient: age1fuvhu3ewrldnmrg503732la3e9x7xdvqart40jnezzvp3zvqp43qjnwf28
    encrypted_regex: ^(data|stringData)$
    lastmodified: "2026-12-25T18:42:38Z"
    mac: ENC[AES256_GCM,data:jsWwVMWep8T+qKgoMu/M3gHCtMp14zqMZfZ4+nXMvyGKKM3MjGdnxgzf3EVS7ysXSN3AtegUHyPoQ87RnOUWIvfIydwMOEzlVTj3oqTutttS6MiMThOQUSpQwkQJ/KsjhxrRs9w+/fVpLxYwaZF9dWDPINIgOmdMV9thfg/w1U8=,iv:pTWYJW1zxEqV+WlmtkQy/w0zGnikaCAAb5MwVEljYUE=,tag:fqQJoR+FJ6Ws4k9rq+EAZQ==,type:str]
    version: 3.13.1
