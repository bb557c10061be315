package invite

import (
	"context"
	"errors"
	"io"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/weights/weightstest"
)

func TestSettingsAreCheckedBeforeAMachineIsPaidFor(t *testing.T) {
	usual := map[string]string{"comfyui-version": "0.29.0"}
	for _, bad := range []string{"hf-token=hf_x", "roles=queue", "gpu-prise=1 EUR", "gpu-price=cheap", "comfyui-version=../x", "idle-hook=a\nb", "share=mnt", "package-index=https://a:b@c", "paid-workers=21", "paid-pass=x"} {
		if name, value, _ := strings.Cut(bad, "="); new(script).set(usual, map[string]string{name: value}) == nil {
			t.Errorf("%q is taken", bad)
		}
	}
	if (&script{NFS: "a:/b; reboot"}).set(usual) == nil {
		t.Error("any text is a volume")
	}
	s := script{NFS: "nfs.example.net:/models", offer: offer{"https://example.net", map[string]string{"x86_64": "ab"}}}
	const hook = `echo 'it''s' $(idle) "now"`
	err := s.set(usual, map[string]string{"idle-hook": hook})
	text, _ := s.text()
	flags, _ := exec.Command("bash", "-c", regexp.MustCompile(`(?m)^flags=.*`).FindString(text)+`; printf '%s\n' "${flags[@]}"`).Output()
	if err = errors.Join(err, exec.Command("bash", "-nc", text).Run()); err != nil || !strings.Contains(string(flags), "\n--idle-hook="+hook+"\n") || !oneLine.MatchString(strings.ReplaceAll(text, "\n", "")) {
		t.Errorf("%v: %s\n%s", err, flags, text)
	}
}

func TestOnlyItsDigestOpensTheAgent(t *testing.T) {
	var b Binaries
	for _, sum := range b.Digests() {
		f, err := b.Open(sum)
		if err != nil {
			t.Fatal(err)
		}
		if raw, _ := io.ReadAll(f); f.Close() != nil || weightstest.Sum(raw) != sum {
			t.Error("it has another digest")
		}
	}
	if _, err := b.Open(""); cluster.CodeOf(err) != cluster.NotFound {
		t.Error(err)
	}
}

func TestInvitationForPaidServicesWarnsOfAnOldComfyUI(t *testing.T) {
	for _, tc := range []struct{ pinned, newest, want string }{
		{"0.33.0", "0.40.1", "ComfyUI 0.33.0 resends"},
		{"", "0.34.2", "ComfyUI 0.34.2 resends"},
		{"0.37.0", "0.34.2", ""},
		{"", "0.40.1", ""},
		{"", "", ""},
	} {
		d := Desk{Newest: func(context.Context) (string, error) {
			if tc.newest == "" {
				return "", io.ErrUnexpectedEOF
			}
			return tc.newest, nil
		}}
		got := strings.Join(d.paidNotes(t.Context(), tc.pinned), " ")
		if !strings.HasPrefix(got, tc.want) || tc.want == "" && got != "" {
			t.Errorf("%+v: got %q", tc, got)
		}
	}
}
