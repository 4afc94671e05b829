// Package session gives a command what it works with: its flags, the settings, the inventory, the terminal and a daemon.
package session
