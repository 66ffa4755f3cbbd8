greeting: hello
# The exit codes of the simulated pods.
migration: 0
test: 0
# The seconds that the migration takes.
migrationTime: 0
cart: false
