#!/bin/sh
# Runs the script of an emulated machine on its console, then powers the machine off.
stty -onlcr -echo
echo 'guest: runs'
sh -c '. /etc/functions; . /etc/script'
echo "guest: ended with $?"
poweroff -f
