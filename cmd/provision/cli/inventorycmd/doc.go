// Package inventorycmd has the commands that show, validate and generate the inventory, and those that manage boot assets.
package inventorycmd
