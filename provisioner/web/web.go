// Package web is the versioned admin API, and the client for it that the command line uses. It also
// serves the dashboard.
//
// The API is served at a unix socket, which only its owner can use and which needs no token, and over
// TCP. TCP needs a token or a client certificate, and TLS unless it is on loopback. All paths begin
// with Prefix, except /healthz, /readyz and /metrics. The daemon implements Controller.
//
// The table of all calls is in routes.go. Every request for the API or the dashboard comes through
// Server.respond in call.go, and access.go finds out who sent it. The pages themselves are in package
// dashboard. The client is in client.go, with a method for each call in calls.go.
package web

// Prefix is the beginning of the paths of this version of the API.
const Prefix = "/api/v1"
