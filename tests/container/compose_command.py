"""Replaces `docker compose` in scripts/tests: compose_command.py FOLDER kill|start SERVICE"""
import signal
import sys

from sandbox import Container

folder, verb, service = sys.argv[1:]
container = Container(folder, service)
{"kill": lambda: container.stop(signal.SIGKILL), "start": container.start}[verb]()
