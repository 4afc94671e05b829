// Package api has the requests, answers and errors of the daemon's API, and the Controller interface that the daemon implements.
// Package web serves it over HTTP, and package client calls it.
package api

// SudoHeader has the user behind sudo. It only counts on the socket, where the kernel says who sends it.
const SudoHeader = "Provision-Sudo-User"

// JSONType is the media type of the API's requests and answers.
const JSONType = "application/json"

// Revision numbers the states of the API. Raise it when the client begins to depend on a new route or key, because it would
// take a key that an older daemon omits for an empty value.
const Revision = 1

// A daemon sends these headers with its answers. One that sends none has the revision 0.
const (
	RevisionHeader = "Provision-Revision"
	VersionHeader  = "Provision-Version"
)

// Prefix is the beginning of the paths of this version of the API.
const Prefix = "/api/v1"
