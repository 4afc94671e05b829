package bmc

import (
	"cmp"
	"context"
	"reflect"
	"slices"

	"github.com/stmcginnis/gofish/schemas"
)

// This file reads what the next POST will find.

// readBootOrder prefers the vendor's own list, because the standard one may lack the disks.
func (e *examination) readBootOrder(ctx context.Context) bool {
	own := e.vendor.bootOrder
	if own.property != "" {
		document := e.c.readDocument(ctx, linkAt(e.sys.raw, own.link...))
		if order := *schema[list[text]](descend(document, own.property)); len(order) > 0 {
			e.FirstBoot = e.c.plain(string(order[0]))

			return true
		}
	}

	e.FirstBoot = e.c.plain(e.findFirstBootOption(ctx))

	return e.FirstBoot != ""
}

// findFirstBootOption stops reading once the options that it has decide the answer.
func (e *examination) findFirstBootOption(ctx context.Context) string {
	order := *schema[list[text]](e.sys.descend("Boot", "BootOrder"))
	if len(order) == 0 {
		return ""
	}

	names := map[text]string{}
	disabled := map[text]bool{}

	for _, raw := range e.c.documents(ctx, linkAt(e.sys.raw, "Boot", "BootOptions"), maxMembers, "BootOptionReference") {
		option := schema[schemas.BootOption](raw)
		reference := text(option.BootOptionReference)
		names[reference] = cmp.Or(option.DisplayName, option.BootOptionReference)
		disabled[reference] = lookup(raw, "BootOptionEnabled") == "false"

		first := slices.IndexFunc(order, func(item text) bool { return !disabled[item] })
		if first >= 0 && names[order[first]] != "" {
			return names[order[first]]
		}
	}

	return ""
}

// readPendingSettings compares the values, because some BMCs repeat every attribute in the settings resource.
func (e *examination) readPendingSettings(ctx context.Context) bool {
	bios := e.c.readDocument(ctx, string(e.sys.Bios))

	settings := e.c.readDocument(ctx, linkAt(bios, "@Redfish.Settings", "SettingsObject"))
	if settings == nil {
		return false
	}

	active := schema[schemas.Bios](bios).Attributes
	for name, value := range schema[schemas.Bios](settings).Attributes {
		if value != nil && !reflect.DeepEqual(value, active[name]) { // a password is always shown as null
			e.PendingSettings = append(e.PendingSettings, e.c.plain(name))
		}
	}

	slices.Sort(e.PendingSettings)

	return true
}
