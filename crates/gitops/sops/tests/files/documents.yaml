a: ENC[AES256_GCM,data:VA==,iv:vA7/h24HkTG1NWoFEUPSGMcRyG2qm2XCKZ+B4CLG0kw=,tag:nv7Nd5zEBXQENEKEEEDwrQ==,type:int]
sops:
    age:
        - enc: |
            -----BEGIN AGE ENCRYPTED FILE-----
            YWdlLWVuY3J5cHRpb24ub3JnL3YxCi0+IFgyNTUxOSBCSWxyWVdadXJuSkFpL21D
            dDJsTm44ZWNOa3NVdlVQckhReE9SZitZV25jCjQ1MTEySGVCcEJVZDFSVkN4OXFK
            NWlBUkc5cTQ3OHVEWDNmUWY2MnErQmsKLS0tIHN3WE1Nc3kydkYvZUdKM2NIRHho
            blo3VW4xWTY4blJXeUFCS2w3c2xvelkKHFLA1EnRgkYC/b1Zczj2aKyRUN54+rIi
            l/guDy7Htu6H9U9GGiLApympd/OOZKNvgbj75A20ddPjJBrLMGj9pQ==
            -----END AGE ENCRYPTED FILE-----
          recipient: age1en4pe5cqp3wnwkhr7jr33ec357cxqjtmfpylucca9xm6vvnerf3q8f00gq
        - enc: |
            -----BEGIN AGE ENCRYPTED FILE-----
            YWdlLWVuY3J5cHRpb24ub3JnL3YxCi0+IFgyNTUxOSA2aDhLeEFyc3ZCQ2ZUeWR6
            aDNZSVRvS3hRVXcrQjc1Y3ZxZXZDOGhWdjNVCmxpSDNaWHhubXE3UnhLaTVYZ09Q
            MWNMZ3RhbEFmUHJtcW9MZWp3cm1FMm8KLS0tIGJVSForb2ZpWFB3ZGpNM3NIUjA0
            bUYzZTFGbDRjakVjYzJFQ2kzek8zc0EKZYcMxtxg+ou4iWrOFGbX/0HbbpTFv5nO
            mt7Cz0yZlXUmmWxkMpFupVULg4GURRFqyIGv5vu+dXFwzweXyd6rpg==
            -----END AGE ENCRYPTED FILE-----
          recipient: age1pr50j2gwydskckcgk20dtnjw84mtwfrehym4cev2cpmhddrfas0swc23hy
    lastmodified: "2026-12-25T18:28:20Z"
    mac: ENC[AES256_GCM,data:BVvM9w0qjyYvGtS7+I77IlnqRfoaWwMT/ZmRS1Gs0z/1keNtrKDtdIUbEykSR8/pR4MaidPjseBJ+9BXctjeSoeiM6dxArdOoWWWXHXi1lAvmfmbi9qiV3ZBQj5qUR4IfekARYTnOMj2DmJTd7iNoWDJXC5OcihEzvXf4YobZ4A=,iv:zUFq46ThJ8DA/hRm6Gh6sodQjTcNpq6pRA24nSPLZ3U=,tag:pCSopFlmw5vJRvmXzQ8FEA==,type:str]
    unencrypted_suffix: _unencrypted
    version: 3.13.1
---
b: ENC[AES256_GCM,data:HA==,iv:t+00g7Rt0PlxyHxNQCXxTAEzRpld/VgARdbgU/y2gKc=,tag:WbgTECndV+DCKtx9Vdv0kw==,type:int]
sops:
    age:
        - enc: |
            -----BEGIN AGE ENCRYPTED FILE-----
            YWdlLWVuY3J5cHRpb24ub3JnL3YxCi0+IFgyNTUxOSBCSWxyWVdadXJuSkFpL21D
            dDJsTm44ZWNOa3NVdlVQckhReE9SZitZV25jCjQ1MTEySGVCcEJVZDFSVkN4OXFK
            NWlBUkc5cTQ3OHVEWDNmUWY2MnErQmsKLS0tIHN3WE1Nc3kydkYvZUdKM2NIRHho
            blo3VW4xWTY4blJXeUFCS2w3c2xvelkKHFLA1EnRgkYC/b1Zczj2aKyRUN54+rIi
            l/guDy7Htu6H9U9GGiLApympd/OOZKNvgbj75A20ddPjJBrLMGj9pQ==
            -----END AGE ENCRYPTED FILE-----
          recipient: age1en4pe5cqp3wnwkhr7jr33ec357cxqjtmfpylucca9xm6vvnerf3q8f00gq
        - enc: |
            -----BEGIN AGE ENCRYPTED FILE-----
            YWdlLWVuY3J5cHRpb24ub3JnL3YxCi0+IFgyNTUxOSA2aDhLeEFyc3ZCQ2ZUeWR6
            aDNZSVRvS3hRVXcrQjc1Y3ZxZXZDOGhWdjNVCmxpSDNaWHhubXE3UnhLaTVYZ09Q
            MWNMZ3RhbEFmUHJtcW9MZWp3cm1FMm8KLS0tIGJVSForb2ZpWFB3ZGpNM3NIUjA0
            bUYzZTFGbDRjakVjYzJFQ2kzek8zc0EKZYcMxtxg+ou4iWrOFGbX/0HbbpTFv5nO
            mt7Cz0yZlXUmmWxkMpFupVULg4GURRFqyIGv5vu+dXFwzweXyd6rpg==
            -----END AGE ENCRYPTED FILE-----
          recipient: age1pr50j2gwydskckcgk20dtnjw84mtwfrehym4cev2cpmhddrfas0swc23hy
    lastmodified: "2026-12-25T18:28:20Z"
    mac: ENC[AES256_GCM,data:BVvM9w0qjyYvGtS7+I77IlnqRfoaWwMT/ZmRS1Gs0z/1keNtrKDtdIUbEykSR8/pR4MaidPjseBJ+9BXctjeSoeiM6dxArdOoWWWXHXi1lAvmfmbi9qiV3ZBQj5qUR4IfekARYTnOMj2DmJTd7iNoWDJXC5OcihEzvXf4YobZ4A=,iv:zUFq46ThJ8DA/hRm6Gh6sodQjTcNpq6pRA24nSPLZ3U=,tag:pCSopFlmw5vJRvmXzQ8FEA==,type:str]
    unencrypted_suffix: _unencrypted
    version: 3.13.1
