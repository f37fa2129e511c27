"""An aiohttp server on a Unix socket, with one Cache at the top of its module: web_asyncio.py PATH."""
import asyncio
import os
import sys

from aiohttp import web

from slipring.asyncio import Cache

cache = Cache(os.environ["HOSTS"], key=os.environ["KEY"] or None, timeout=10)


async def visit(request):
    counter, token = request.match_info["counter"], request.match_info["token"]
    items = {f"{token}:{i}": token.encode() * (i + 1) ** 3 for i in range(6)}
    await cache.mset(items)
    assert await asyncio.gather(*map(cache.get, items)) == list(items.values())
    await asyncio.gather(*map(cache.delete, items))
    return web.Response(text=str(await cache.incr(counter, initial=1)))


application = web.Application()
application.add_routes([web.get("/{counter}/{token}", visit)])
web.run_app(application, path=sys.argv[1], print=None)
