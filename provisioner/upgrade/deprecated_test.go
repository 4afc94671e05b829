package upgrade_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/talos-provision/provision/provisioner/upgrade"
)

func TestAShareIsTheMaxUnavailableOfAnUpgrade(t *testing.T) {
	t.Parallel()
	share, err := upgrade.ParseShare("25%")
	if o := (upgrade.Options{MaxUnavailable: share}); err != nil || share != (upgrade.Share{Percent: 25}) || o.MaxUnavailable.Of(9) != 2 {
		t.Errorf("the share is %+v, %v", share, err)
	}
	if _, err := upgrade.ParseShare(""); err == nil {
		t.Error("an empty text is accepted")
	}
}

func TestTheKnownReleasesAreTheStopsOfAPlanWithoutReleases(t *testing.T) {
	t.Parallel()
	clear(upgrade.KnownReleases()) // it is a copy
	target := version(t, "v1.13.0")
	want, err := upgrade.Path(version(t, "v1.11.0"), target, upgrade.KnownReleases())
	plan := upgrade.MakePlan(upgrade.Options{Target: target, Stops: true}, goodSurvey(3, 1, "v1.11.0"))
	if err != nil || len(want) != 3 || !slices.Equal(plan.Stops, want) {
		t.Errorf("the stops are %v, want %v (%v)", plan.Stops, want, err)
	}
}

func TestANamedImageIsInstalledIfItFitsTheNode(t *testing.T) {
	t.Parallel()
	const own = "mirror/metal-installer/" + schematicA
	for _, tt := range []struct {
		from, to, image string
		want            upgrade.Code
	}{
		{"v1.13.4", "v1.13.9", own + ":v1.13.9", ""},
		{"v1.13.4", "v1.13.9", "nginx", upgrade.CodeImageUnreadable},
		{"v1.13.4", "v1.13.9", own + ":latest", upgrade.CodeImageLatest},
		{"v1.13.4", "v1.13.9", own + ":v1.13.8", upgrade.CodeImageVersion},
		{"v1.13.4", "v1.13.9", "mirror/metal-installer/" + strings.Repeat("0", 64) + ":v1.13.9", upgrade.CodeImageSchematic},
		{"v1.13.4", "v1.13.9", "mirror/aws-installer/" + schematicA + ":v1.13.9", upgrade.CodeImagePlatform},
		{"v1.13.4", "v1.13.9", "mirror/metal-installer-secureboot/" + schematicA + ":v1.13.9", upgrade.CodeSecureBootSwitch},
		{"v1.13.9", "v1.14.1", "mirror/siderolabs/installer:v1.14.1", upgrade.CodeImageUnpublished},
		{"v1.11.6", "v1.13.9", own + ":v1.13.9", upgrade.CodeImageStops},
	} {
		s := goodSurvey(3, 1, tt.from)
		s.Machines[3].Image = tt.image
		releases := []upgrade.Version{version(t, "v1.12.12")}
		plan := upgrade.MakePlan(upgrade.Options{Target: version(t, tt.to), Stops: true, Releases: releases}, s)
		node := plan.Nodes[slices.IndexFunc(plan.Nodes, func(n upgrade.PlanNode) bool { return n.Node == "w-1" })]
		var got upgrade.Code
		for _, f := range node.Findings {
			if f.Blocks == upgrade.ScopeNode && f.Hint != "" {
				got += f.Code
			}
		}
		if got != tt.want || node.Image != tt.image {
			t.Errorf("%s: held by %q, want %q; the plan has %s", tt.image, got, tt.want, node.Image)
		}
	}
}
