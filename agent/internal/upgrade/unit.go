package upgrade

import (
	"context"
	"fmt"
	"maps"
	"os/exec"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/config/service"
	"github.com/ahelme/comfyume/agent/internal/systemd"
)

// planUnit decides on the unit's new text. generator is the binary that wrote the current one.
// Drop-ins are never touched.
func (u *upgrader) planUnit(ctx context.Context, generator string) error {
	current := systemd.ParseUnit(u.unit.Text)
	cmd := exec.CommandContext(ctx, generator, append([]string{"unit", "--os-user=" + current.User}, current.Args...)...)
	cmd.Env = []string{}
	original, _ := cmd.Output() // If it fails, the unit counts as edited.
	text, reason := regenerate(current, systemd.ParseUnit(string(original)), u.environ, u.ReplaceUnit)
	if u.newUnit = text; reason != "" {
		u.newUnit = current.Text
		u.notes = append(u.notes, fmt.Sprintf("%s was not regenerated because %s", systemd.UnitPath, reason))
	}
	return ctx.Err()
}

// regenerate returns this build's unit with the current one's flags, user and memory limit, or the
// reason why that would lose something. original is the unit that the previous build generates for them.
func regenerate(current, original *systemd.Unit, environ []string, discardEdits bool) (text, reason string) {
	options := service.Unit{Binary: current.Binary, User: current.User}
	if current.MemoryMax != original.MemoryMax {
		options.Memory = memoryFlag(current.MemoryMax)
	}
	values, err := config.LoadService(current.Flags, environ)
	var written service.Written
	if err == nil {
		written, err = service.Systemd(values, options)
	}
	if err != nil {
		return "", fmt.Sprintf("its settings can't be carried over: %v", err)
	}
	next := systemd.ParseUnit(written.Text)
	for _, name := range slices.Sorted(maps.Keys(current.Flags)) {
		if _, kept := next.Flags[name]; !kept {
			return "", fmt.Sprintf("the new unit file would leave out --%s. If that flag contains a secret, move it to %s", name, service.SecretsFile)
		}
	}
	if edited := differences(current, original); !discardEdits && len(edited) > 0 && len(differences(current, next)) > 0 {
		return "", fmt.Sprintf("it differs from the previous version's default unit file (%s). Move your changes to a drop-in with systemctl edit comfyume, then run this command again with --replace-unit", strings.Join(edited, ", "))
	}
	return written.Text, ""
}

// memoryFlag converts systemd's MemoryMax, whose units are binary, to a value of --memory-max.
func memoryFlag(limit string) string {
	switch {
	case limit == "" || limit == "infinity":
		return "none"
	case strings.ContainsAny(limit[len(limit)-1:], "KMGT"):
		return limit + "iB"
	}
	return limit
}

// differences names the directives that only one of two units has, except those that regenerate
// carries over.
func differences(a, b *systemd.Unit) (keys []string) {
	inA, inB := systemd.Directives(a.Text), systemd.Directives(b.Text)
	for _, d := range slices.Concat(inA, inB) {
		carried := d.Key == "ExecStart" || d.Key == "MemoryMax"
		if !carried && slices.Contains(inA, d) != slices.Contains(inB, d) && !slices.Contains(keys, d.Key) {
			keys = append(keys, d.Key)
		}
	}
	return keys
}
