package salvage

import (
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/people"
)

func TestWorkWaitsIfItsUsernameWasGivenToSomeoneElse(t *testing.T) {
	give := func(u cluster.User, title string) []cluster.Command {
		return []cluster.Command{&people.Put{Name: u, Hash: "password of " + title}, &people.Call{Name: u, Title: title}}
	}
	for name, c := range map[string]struct {
		user        cluster.User
		here, there []cluster.Command
		want        string
	}{
		"a new number":             {"user002", append(give("user003", "Cat"), give("user002", "Bob")...), give("user002", "Ann"), "[0 [user002]]"},
		"a default account":        {"user001", give("user001", "Bob"), give("user001", "Ann"), "[0 [user001]]"},
		"one used without a name":  {"user001", give("user001", "Bob"), nil, "[0 [user001]]"},
		"one given only there":     {"user001", nil, give("user001", "Ann"), "[1 []]"},
		"a new password":           {"user001", give("user001", "Bob")[:1], nil, "[1 []]"},
		"a corrected display name": {"user001", give("user001", "Bob")[1:], nil, "[1 []]"},
	} {
		t.Run(name, func(t *testing.T) {
			here, there, cfg := forkAfter(t, &people.Put{Name: "user001", Hash: "h"})
			here.do(c.here...)
			there.do(append(c.there, save(c.user, "a", "1"))...)
			report := Run(t.Context(), cfg)
			want(t, []any{len(report.Recovered), report.Unconfirmed}, c.want)
			cfg.SamePeople = report.Unconfirmed
			want(t, len(report.Recovered)+len(Run(t.Context(), cfg).Recovered), "1")
		})
	}
}
