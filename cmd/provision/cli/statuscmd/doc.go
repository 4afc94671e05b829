// Package statuscmd has the commands that show the status, health, events and history of clusters and nodes.
package statuscmd
