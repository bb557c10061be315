package installer

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/cure"
)

func TestInstallProvidesFFmpeg(t *testing.T) {
	for name, tc := range map[string]struct {
		roles            string
		failing          []string // programs
		installs, advice bool
	}{
		"present":       {roles: "gateway,queue"},
		"not needed":    {roles: "queue", failing: []string{"ffmpeg"}},
		"missing":       {roles: "gateway,queue", failing: []string{"ffprobe"}, installs: true},
		"broken source": {roles: "gateway,queue", failing: []string{"ffmpeg", "apt-get"}, installs: true},
		"no packages":   {roles: "gateway,queue", failing: []string{"ffmpeg", "apt-get", "env"}, installs: true, advice: true},
	} {
		t.Run(name, func(t *testing.T) {
			m := newMachine(t)
			m.system.Run = func(ctx context.Context, program string, args ...string) (string, error) {
				if slices.Contains(args, "ffmpeg") && !m.active {
					t.Error("the service waits for ffmpeg")
				}
				out, err := m.run(ctx, program, args...)
				if slices.Contains(tc.failing, program) {
					return "", errors.New("exit status 100")
				}
				return out, err
			}
			m.mustRun(m.installer("--network=loopback --gateway-listen=127.0.0.1:0 --roles=" + tc.roles))
			installs := slices.ContainsFunc(m.commands, func(line string) bool { return strings.HasSuffix(line, "install ffmpeg") })
			if advice := strings.Contains(m.output.String(), cure.InstallFFmpeg.Say()); installs != tc.installs || advice != tc.advice || !m.active {
				t.Errorf("ran %q, and said:\n%s", m.commands, &m.output)
			}
		})
	}
}
