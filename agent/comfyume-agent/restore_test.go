package main

import (
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/agent/backups"
	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/status"
)

func TestRestoredMessageSaysHowToStart(t *testing.T) {
	for asService, want := range map[bool]string{true: "sudo comfyume-agent install --env-file=/s.env\n", false: ": comfyume-agent --env-file=/s.env\n"} {
		for _, certificate := range []bool{true, false} {
			got := restoredMessage(backups.Prepared{Env: "/s.env", Certificate: certificate}, asService)
			if !strings.Contains(got, want) || strings.Contains(got, "won't be renewed") != certificate {
				t.Errorf("service=%t, certificate=%t: got %q", asService, certificate, got)
			}
		}
	}
}

func TestRestoredServerIsNotToldToSetUpBackups(t *testing.T) {
	for advice, want := range map[cure.Cure]bool{cure.SetUpBackups: true, cure.TestRestore: false} {
		found := status.Checkup{Findings: []status.Finding{{Check: "backups", Level: status.Warn, Cure: advice.Say()}}}
		steps := nextSteps(&config.Config{Roles: []cluster.Role{cluster.Gateway}}, found)
		if slices.Contains(steps, cure.SetUpBackups.Say()) != want {
			t.Errorf("after %q, the steps are %q", advice, steps)
		}
	}
}
