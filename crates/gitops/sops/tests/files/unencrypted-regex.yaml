kind: Secret
metadata:
    name_x: db
stringData:
    #ENC[AES256_GCM,data:MmsoRtK2sirw,iv:CuCeGze3dljCIaqrotVLrMB38cJBum7rDx4Wj1mnnso=,tag:IVGhXTKOkUSSG0NMmOLbSg==,type:comment]
    password: ENC[AES256_GCM,data:QztejxgqKA==,iv:hTTyeoC2in0AOKgxQRgA5pYcO9jYSGNXey8xONvWze8=,tag:4hTJ9Hc0U4MGkfYIt+tMBw==,type:str]
    user: ENC[AES256_GCM,data:yRWhcqw=,iv:fz0U/pxkBSI2c+cywvQzkdoX1ZpCVG8n4Fj5b9FMNT8=,tag:uKir0kz+Ij+fQqcVim/rww==,type:str]
sops:
    age:
        - enc: |
            -----BEGIN AGE ENCRYPTED FILE-----
            YWdlLWVuY3J5cHRpb24ub3JnL3YxCi0+IFgyNTUxOSBnQXhoV0QwVGt5K1ZlZ1VW
            NS9zKzV0UmIyM0gvQUQyUUxaczdlTUVLcVJJCjR3czJGd3E5cW9sMkRpemlRZ0RD
            bHJMUVgzczFTdWkxdjRVR21rNVg2VWsKLS0tIG9zYTdYVUU2ZVNhOHJqcml0bFlR
            S1RwOFd5Qlk2T3M2OEd1SzlDeDdHRzgKUlnLMfR7VzVh4//RHDGvM8ULTUHfJmoI
            rHfsysFGn1RPeulURu9BZyn2b3n1y3yv5mSUaM/sHC27mdqrlhJoGw==
            -----END AGE ENCRYPTED FILE-----
          recipient: age1pr50j2gwydskckcgk20dtnjw84mtwfrehym4cev2cpmhddrfas0swc23hy
    lastmodified: "2026-12-25T18:28:21Z"
    mac: ENC[AES256_GCM,data:Mfiz3TLE1Qpz+c9J0fgl3BGP1oSKt4xiLVAW4kcCFLoY3qz39dKwLPirUIBUqRDgWvfTwQgGCt6tpViXsV+YMnPgE+IkLFv/CFMopeNmuTF801ZcDycf9aJjZITIwlrz3guXetFvTKBsvxa8Al9zV3XYnvofXv16jbIaBTN0g+s=,iv:EMCHIv6eMa0wKYiF5AbC7pHPUhmCokksbXYss8tC5Kw=,tag:HhTyMFPvDcHvLKbv5SFkmw==,type:str]
    unencrypted_regex: ^(kind|metadata)$
    version: 3.13.1
