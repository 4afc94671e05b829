// Package startcmd has the commands that set up a site or a cluster: demo, init, doctor, cluster init, cluster adopt and
// config migrate.
package startcmd
