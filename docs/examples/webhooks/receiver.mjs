// A dependency-free webhook receiver that verifies signatures and ignores duplicate messages.
// Start it with: SECRET=whsec_… PORT=9100 node receiver.mjs
import { createHmac, timingSafeEqual } from "node:crypto";
import { createServer } from "node:http";

const key = Buffer.from(process.env.SECRET.replace("whsec_", ""), "base64");
const seen = new Set();

createServer((request, response) => {
  const parts = [];
  request.on("data", (part) => parts.push(part));
  request.on("end", () => {
    const body = Buffer.concat(parts);
    const { "webhook-id": id, "webhook-timestamp": time, "webhook-signature": given = "" } = request.headers;
    const want = Buffer.from("v1," + createHmac("sha256", key).update(`${id}.${time}.`).update(body).digest("base64"));
    const signed = given.split(" ").map((s) => Buffer.from(s)).some((s) => s.length === want.length && timingSafeEqual(s, want));
    const fresh = Math.abs(Date.now() / 1000 - time) < 300;
    if (!signed || !fresh) return response.writeHead(401).end();
    if (!seen.has(id)) {
      seen.add(id);
      const { type, data } = JSON.parse(body);
      console.log(type, data.cluster, data.node ?? "", data.error ?? "");
    }
    response.writeHead(204).end();
  });
}).listen(process.env.PORT, "127.0.0.1", function () {
  console.log("port", this.address().port);
});
