#!/usr/bin/env bash
# Send one command to the Valkey server at port $1, and print the answer.
# A trial runs this client about twenty times, and Python would take most of the trial's time to start.
LC_ALL=C
exec 3<>"/dev/tcp/127.0.0.1/$1" || exit 1
shift
printf -v request '*%d\r\n' $#
for word; do
    printf -v request '%s$%d\r\n%s\r\n' "$request" ${#word} "$word"
done
env printf %s "$request" >&3  # in one piece: the shell's own printf writes line by line
IFS= read -r answer <&3
if [[ $answer == \$[0-9]* ]]; then
    IFS= read -r answer <&3
fi
printf '%s\n' "$answer"
[[ $answer != -* ]]
