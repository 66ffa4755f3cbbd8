#ENC[AES256_GCM,data:aEUJcr3/hkul2A==,iv:GQNdM+UBb44h/8lakwCviZ2C8shEVaWGMCpTtJi3lOI=,tag:6aqR6fICz6L6+Ck5Z+wZHQ==,type:comment]
password: ENC[AES256_GCM,data:RMar2RCGkQ==,iv:x0vy+7R0y7nmU6oWSY/Z4VYIEu3IZQ9xd2B8r/i2pc4=,tag:2wjCcWVpYrdU1tnCf48njg==,type:str] #ENC[AES256_GCM,data:pWRb6MmewA==,iv:IrLAzHkC38ozaK28PpsVYQSqEY95XZdBRtMxcg42SHg=,tag:KfHjc/s+5Ekp3jsAzqMIyQ==,type:comment]
types:
    int: ENC[AES256_GCM,data:LA==,iv:43J/h+OKoxdKrNqMfbYKAXz5EoB9MrgU386PM5K1uXQ=,tag:KIUqDYVquYFcU3K4yML1yA==,type:int]
    float: ENC[AES256_GCM,data:wamj,iv:49zinSbhB4qZou1Ve2sPLldclVGlNUR+WLmB85lLd78=,tag:U2TY3arP5KVed5GHREjTEw==,type:float]
    small: ENC[AES256_GCM,data:HWopsoLHFw==,iv:UJTU8J83XbfhjdJFnvEY7mNT1mmZ/A1jAHzhvZuDMQI=,tag:Ky6JRnaNjRUAQQmKvejOog==,type:float]
    large: ENC[AES256_GCM,data:4xO+8hjPAR6Qkg==,iv:RTs+c6XCgVQ8OUBFdXPJm70CH9Q1h8fcY10OuXNbWmc=,tag:1QkXfibJF6gkkteB+u9Qtg==,type:float]
    bool: ENC[AES256_GCM,data:YcVVWA==,iv:SBcYOn8Jd2Jgrh60vVpvaxcGL7O/7LAoyd2btqlz00A=,tag:Ak//GAAv2YJAELWaPA8MWA==,type:bool]
    none: null
    empty: ""
    date: ENC[AES256_GCM,data:DFTCNOvIP+l1hAU0g3k8mqoZXKQ=,iv:lxJkOJ+S94SnLj02AxNIP0XqiRATx5E4Uizf1XOrsTE=,tag:0a7PGvt/H1I+28KzTHYzRw==,type:time]
texts:
    - ENC[AES256_GCM,data:K9V6,iv:iilvWgF0By2AGyYn90bYUtNeZS0IyHLo8tNfiWxHzmk=,tag:yeczYOWGDy80a7LlOo/Ofg==,type:str]
    - ENC[AES256_GCM,data:IQ==,iv:krXcm8kCLHQGFBcMMCe5N+UU9LQdRnaQiNqVRJmLV0Q=,tag:wpUfDYVwtjogc9yBKpfwKQ==,type:str]
    - ENC[AES256_GCM,data:k5hT5Q==,iv:oEJm+0ZppNHZHuFBgkr8qYhEtdvmpSYCgx74WZq8Zus=,tag:GrPiOJ7YfEvTybCPSTUFPQ==,type:str]
    - ENC[AES256_GCM,data:nC/P,iv:92Y1umPmPcJhR4x2P3iiYZeyJ0vpNq6LIhJbPouQYiY=,tag:fhgTttrv8Fr8qAJDvAcVLg==,type:str]
    - ENC[AES256_GCM,data:VAMziOr/QNU=,iv:L4LcRWvRbPaTvhagw7J29eylGo4bE4mxBJfgKtDj42Q=,tag:6zEE6o80j/bpTH3YbfAhmg==,type:str]
    - ENC[AES256_GCM,data:miFMZQlXj8Q=,iv:oxvr1rZuV7dJVc7AY/iaQYD8KHA2713iYvVoVC28U90=,tag:yK4O/vgsZvnems6K99zG+A==,type:str]
    - ENC[AES256_GCM,data:19sLICF4,iv:81IFEsF3po/eAIlcQrZQdy9o91a3X7l7x0wd7bvzHRk=,tag:U6fIRfMUtBSLxtbtqwOqPg==,type:str]
    - ""
    - ENC[AES256_GCM,data:2ThH8CE=,iv:ngKPydd/YX5Tvs1EH/OwcdJysEyjbnh8/G2nTG3NVYc=,tag:DCSukLvTYcJLK1FyW7Hj8A==,type:str]
block: ENC[AES256_GCM,data:WRbsy56eB7gUpwvWfrk=,iv:0FrtWarPztwWqVOPCiFLj7Zb5CXXu0c7W9xuSNBLWYs=,tag:gVCUyjahSd3Wrf7dP+zyAA==,type:str]
indented: ENC[AES256_GCM,data:OPBuZIk=,iv:QDwEXTcZYJJPhZSKyj2qeb6cauNoh+fP4IpUlaLVuXg=,tag:opvVdckkxWi3DHezCe0zOQ==,type:str]
empty:
    list: []
    map: {}
list:
    - ENC[AES256_GCM,data:rh3znte/goLS6/XV6C/F,iv:p0pJ3tDvoeeyXHonzdRSuvph9FQm59Z1FkqmrNsPcb8=,tag:+C/aqTcKbfHeqTlS41+9BQ==,type:comment]
    - name: ENC[AES256_GCM,data:Lw==,iv:KpxQ724aALVj5rhSICHlodx/yonmwqGL6ZDMlqCuQpA=,tag:8W/u1eccmCrphuyGHTPCKQ==,type:str]
      nested:
        - deep: ENC[AES256_GCM,data:dkjz3Q==,iv:NyrPE+CF6vHn92f5oTQPqiTMUAiNk2A69DMrOggWgmI=,tag:/6HVobGoVDNQebkHtYALbA==,type:str]
        - - ENC[AES256_GCM,data:0w==,iv:s0i9aPe6tPBblZ6ocreclwrm1kXtwImfvwySN1+rQqo=,tag:/b9LqSG4Npp224QFayRHbQ==,type:int]
    #ENC[AES256_GCM,data:8F1M64KkK8emw8s=,iv:9LTYsrVHaAuzP4vqB9NcPTJc1Ns1N8O4r8oZTMIiH2o=,tag:mg0IYZBxgtd9mWMgFWZZ6Q==,type:comment]
    - name_unencrypted: b
map:
    #ENC[AES256_GCM,data:lWAuRbUB,iv:yGWtFyIs42qR09ZKVrWJ6S/Ox2mlymux9JlWyMSquIk=,tag:RJi9ee+EHFJVmkMPOU/eqw==,type:comment]
    open_unencrypted: c #ENC[AES256_GCM,data:1JqExis=,iv:qSQOJUCbftYsQken5qj86xDIQ2KFWeS7nv6hC4D1a5w=,tag:XuF6K3KAPrdMpSiUnlciwg==,type:comment]
    #ENC[AES256_GCM,data:0fiv5YU=,iv:WMrRV6Xen8zdADd0t/idNK+BvaQSHxEoB6EuspszE2o=,tag:jNa54cVUck1Q5oHH/QulMg==,type:comment]
sops:
    age:
        - enc: |
            -----BEGIN AGE ENCRYPTED FILE-----
            YWdlLWVuY3J5cHRpb24ub3JnL3YxCi0+IFgyNTUxOSB2aTd2QXhtUGZ5c2FQVnQ4
            L0FsMjdJZE5SakRic1NaK0UxRERiTzNXbjBJCk04MDRoSi9GN25RUVd5eUNKdDNW
            eG5IU2E0K3VaeVAvVU9oRE05R1ZxRUEKLS0tIG5iRkNIYXdJa0tidEp3NzFmb0lE
            Nkd1TDFqYXFjNDZ5R1RxekxtTnJmU2MKRQkZS25udNaqODtrUJ6x1OiVOIMfabe+
            vOjGstr5SVToGuR1nMVg63/IIKZHR2NvJ+oOVBsjobvhLt2rj4PQ5g==
            -----END AGE ENCRYPTED FILE-----
          recipient: age1pr50j2gwydskckcgk20dtnjw84mtwfrehym4cev2cpmhddrfas0swc23hy
    lastmodified: "2026-12-25T18:28:20Z"
    mac: ENC[AES256_GCM,data:CyObHG6feBhllckUc/FoR3crBlvVMDN6Nc0uSirGuyq/S7vCHR5xoAYwg5FnbAoFVWOocJuDeIcXT9dv6cukxekZ1SjzcWboUEFKNRZJklRkDLEpaQI4++l2guQxAOkfUQLHZH0qqYIXJAs02QAgPvJ0HHgbQVmYc9Y8+dSjTS4=,iv:9cOaBNk4fGNC8etDs+8rwaIWFDvhasYgu7NhwgH5Czs=,tag:pYXqwJNqwawYkvRHuEGf9Q==,type:str]
    unencrypted_suffix: _unencrypted
    version: 3.13.1
