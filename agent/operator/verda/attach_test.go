package verda_test

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/agent/operator/verda"
	"github.com/ahelme/comfyume/deploy/test/verdamock"
)

func TestAttachVolume(t *testing.T) {
	for _, replaces := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			m := verdamock.New(verdamock.Config{IgnoreExistingVolumes: true, AttachReplaces: replaces})
			ctx, c := t.Context(), clientOf(m)
			volume, foreign, o := m.AddSharedVolume("models", "FIN-02", 100), m.AddForeign("other", h100, 0), order(t, c)
			m.Attach(volume, foreign)
			o.Volumes = []string{volume}
			id := must(c.Create(ctx, o))
			wantErr(t, c.AttachVolume(ctx, volume, id), verda.ErrBusy)
			early := must(c.Instance(ctx, id)).IP
			time.Sleep(time.Hour)
			wantErr(t, c.WithDryRun(func(string) {}).AttachVolume(ctx, volume, id), nil)
			if late := must(c.Instance(ctx, id)).IP; early != "" || late == "" || m.Attached(volume, id) {
				t.Fatalf("addresses %q and %q, attached %t", early, late, m.Attached(volume, id))
			}
			want := []string{foreign, id}
			if replaces {
				want = want[1:]
			}
			for range 2 {
				wantErr(t, c.AttachVolume(ctx, volume, id), nil)
				if got := must(c.AttachedInstances(ctx, volume)); !slices.Equal(got, want) || !m.Attached(volume, id) || len(m.Violations()) > 0 {
					t.Errorf("got %v, want %v; violations %v", got, want, m.Violations())
				}
			}
		})
	}
}

func TestAttachedInstancesFormats(t *testing.T) {
	for reply, want := range map[string]string{
		`{"id":"v","instances":["b","a"]}`:      "a b",
		`{"id":"v","instance_id":"a"}`:          "a",
		`{"id":"v","instances":[{"uuid":"a"}]}`: "",
		`{}`:                                    "",
	} {
		got, err := clientOf(fixedReply{200, reply}).AttachedInstances(t.Context(), "v")
		if strings.Join(got, " ") != want || (err != nil) != (want == "") {
			t.Errorf("%s: got %q, %v; want %q", reply, got, err, want)
		}
	}
}
