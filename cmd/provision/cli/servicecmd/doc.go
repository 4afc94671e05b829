// Package servicecmd has the commands that run and maintain the daemon: serve, reload, healthz and state.
package servicecmd
