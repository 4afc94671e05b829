// Package clustercmd has the commands that plan and change a cluster, such as install, upgrade, config apply and remove.
package clustercmd
