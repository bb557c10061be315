# Written by comfyume-agent at every start.
#
# The ComfyUIs of this machine run different people's workflows, and all of those can
# reach this port. It answers the agent, root and itself, and nobody else. Whose program
# is at the other end says the system's table of connections.
import contextlib
import os
import socket
import struct

from aiohttp import web
from server import PromptServer

WELCOME = {0, os.getuid(), int(os.environ.get("COMFYUI_AGENT_USER", "0"))}
ESTABLISHED = "01"  # one that was closed by the other end belongs to nobody any more


def place(address):
    host, port = address[:2]
    return "%08X:%04X" % (struct.unpack("=I", socket.inet_aton(host))[0], port)


def user_of(transport):
    """The user of the program at the other end, None if that cannot be said."""
    try:
        other, here = place(transport.get_extra_info("peername")), place(transport.get_extra_info("sockname"))
        with open("/proc/net/tcp") as table:
            for line in table:
                row = line.split()
                if row[1:4] == [other, here, ESTABLISHED]:
                    return int(row[7])
    except (AttributeError, OSError, TypeError, ValueError):
        pass
    return None


@web.middleware
async def welcome(request, handler):
    # Reading the table takes milliseconds, and a connection's peer never changes.
    if getattr(request.transport, "comfyume_welcome", False):
        return await handler(request)
    if user_of(request.transport) in WELCOME:
        with contextlib.suppress(AttributeError):  # Some event loops' transports take no attributes.
            request.transport.comfyume_welcome = True
        return await handler(request)
    return web.Response(status=403, text="This ComfyUI instance only accepts requests from root or the agent that started it.")


PromptServer.instance.app.middlewares.insert(0, welcome)

NODE_CLASS_MAPPINGS = {}
