kind: Secret
metadata:
    name_x: db
stringData:
    # sops:enc
    password: ENC[AES256_GCM,data:7ECiiHUIBg==,iv:I4/SkPEHMJ7EWpqewo+Q80zIhyGR5zfV99xfSmbXXuY=,tag:hvMNcjlQpNe3e5aF5x5ifA==,type:str]
    user: admin
sops:
    age:
        - enc: |
            -----BEGIN AGE ENCRYPTED FILE-----
            YWdlLWVuY3J5cHRpb24ub3JnL3YxCi0+IFgyNTUxOSBWWkVYMk9ndTJTdkNTVXlk
            aEZUYXIyQ0VabW8wcmpIY0Y3aHlCOHFPYmtvCmk5bEl5em16ZXZ2UjlUdzV6aGFW
            L25VM3dSRkdPcFdWUVJEb29TY2JSRVEKLS0tIElmUU16a1dSNHhZdE5CTk5RVlFX
            R2ZBcnhhWDM2bHVabzJBcXU5TXd4NlUKDpghUdJQsX4rlQYMCVCfYOkEWUmIG4Cx
            mVcfrKfoVdXF3+dcv1UTerKv5IrNJwYxK4SE+giXbDodNAKnneGdBA==
            -----END AGE ENCRYPTED FILE-----
          recipient: age1pr50j2gwydskckcgk20dtnjw84mtwfrehym4cev2cpmhddrfas0swc23hy
    encrypted_comment_regex: sops:enc
    lastmodified: "2026-12-25T18:28:21Z"
    mac: ENC[AES256_GCM,data:vXCzNgMGLRgHhlf0x/qvJyYjiUuUEh0iBc0NsGXrx34GKNyz7zYegFOIZlMVmwosW2hju5gW4+pfkvYPtMvv6J409GIEiSYNMjRXMrrHK/xwHr2i44wP8079v0iB0WH35c1mNbuUz0cLIv4wC8v/MIPVGw+jzXEoc0SX4mdC6ug=,iv:m218ep89unpbn/ftvXt1BW8wmWxkIV/VNKmf6dRMxjU=,tag:TeI3rtUENbW5cs/As4kasA==,type:str]
    version: 3.13.1
