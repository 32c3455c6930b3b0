"""Prints its URL, and then the changes of one request that Standard Webhooks' library has verified. The first request fails."""

import os
from http.server import BaseHTTPRequestHandler, HTTPServer

from standardwebhooks import Webhook

statuses = [503, 204]


class Handler(BaseHTTPRequestHandler):
    def do_POST(self):
        message = Webhook(os.environ["SECRET"]).verify(self.rfile.read(int(self.headers["Content-Length"])), dict(self.headers))
        self.send_response(statuses.pop(0))
        self.end_headers()
        if not statuses:
            print([(change["op"], change["after"]) for change in message["data"]["changes"]], flush=True)


server = HTTPServer(("127.0.0.1", 0), Handler)
print(f"http://127.0.0.1:{server.server_port}/", flush=True)
while statuses:
    server.handle_request()
