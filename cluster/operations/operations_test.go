package operations_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/operations"
)

func TestRequirementsArePackagesOfTheIndex(t *testing.T) {
	for line, taken := range map[string]bool{
		"numpy<2 # old": true, "imageio[ffmpeg] >= 2.1, != 2.3.*\r\n": true, `triton; sys_platform == "linux"`: true,
		"-e .": false, "--index-url https://x": false, "git+https://x/y": false, "a @ file:///etc": false, "../x": false, "a.tar.gz": false, "-r /etc/shadow": false, "a==${HOME}": false,
	} {
		if got, others := operations.Requirements(line); (len(got) == 1) != taken || others == taken {
			t.Errorf("%q gives %q, %t", line, got, others)
		}
	}
}

func FuzzRequirements(f *testing.F) {
	f.Add("numpy<2\n-e .\na[b]; c == 'd'")
	f.Fuzz(func(t *testing.T, text string) {
		all, _ := operations.Requirements(text)
		for _, line := range all {
			if line[0] == '-' || strings.ContainsAny(line, "/\\@:$\r\n") {
				t.Errorf("%q is taken", line)
			}
		}
	})
}

func TestWhatAMachineSaysIsBounded(t *testing.T) {
	long := strings.Repeat("\x1b[2Jx", 1000)
	r := operations.Report{Version: long, Share: long, Tasks: map[string]operations.Progress{"x": {Phase: "type this"}}}
	for i := range 1000 {
		r.Tasks[fmt.Sprint(i)] = operations.Progress{Phase: operations.Ready, Blames: long, Lines: slices.Repeat([]string{long}, 50)}
	}
	if got := fmt.Sprint(r.Bounded()); len(got) > 1<<20 || strings.Contains(got, "\x1b") || strings.Contains(got, "type this") {
		t.Errorf("%d bytes: %.80q", len(got), got)
	}
}
