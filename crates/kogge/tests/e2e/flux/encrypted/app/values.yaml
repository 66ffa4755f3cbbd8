password: ENC[AES256_GCM,data:xamTClnv55xFUAOh,iv:2U3NVg3zLDwi9XrVemkFdbdWWe9ZRH0CFfVMMB/7yos=,tag:SYGCT0CB89M5WsrIGoimJg==,type:str]
sops:
    age:
        - enc: |
            -----BEGIN AGE ENCRYPTED FILE-----
            YWdlLWVuY3J5cHRpb24ub3JnL3YxCi0+IFgyNTUxOSB5NCt5VkhzS2ozdmF5S0tO
            TDh5cXR5YUpMVmtVVHpaZTZCdG4xY2NyVEE4CjNkeit6dE5lNjYvVW5LQkp3a245
            UlB6bDE3eklvUjRqTXNKVkRnMGgrV28KLS0tIGIrZUVpZU41MHZhUXF6V2EvdlUw
            TllDdXAza0NqVi9lN0tYQkxqV0V5b0UK+s5WhwRLmJsQvgEFTKghL+QZxE03Bl+/
            sNyUFUH/hYT0B9efS5y2LwwCS23H5+WW37i5QR4q3Ywtkjgb2vPIVw==
            -----END AGE ENCRYPTED FILE-----
          recipient: age1fuvhu3ewrldnmrg503732la3e9x7xdvqart40jnezzvp3zvqp43qjnwf28
    lastmodified: "2026-12-25T18:42:39Z"
    mac: ENC[AES256_GCM,data:gVwR7lCO7XZI+UW+4HhvvMyh+mZDV6TlvkSwDZ6NQU0lMMsYRihBam4TkWuC90YypPcKfFPPtFEycrbsEv6BUxy6Y+dvi63e/Hqdyd4uKhNZFmm458jzG7U7axuSpqpNg1eAFmiDzVAwg/bMSeRZn3/FzrGVwlAtDeB5ZPLiLl8=,iv:aqplD0QWPCd0nh+8nGUSNeQePwrZUIdSNqxrwCZm4bw=,tag:hOfXidXzw38I4SmMGJHtNw==,type:str]
    unencrypted_suffix: _unencrypted
    version: 3.13.1
