package library_test

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/cluster/weights/weightstest"
	"github.com/ahelme/comfyume/roles/library"
	"github.com/ahelme/comfyume/roles/library/dispatch"
)

// orderRemoval stores the order as every release does: with no checksum.
func (s *shop) orderRemoval() {
	synctest.Wait()
	s.dispatcher.Removing(lora)
	s.edit(lora, func(m *catalogue.Model) { m.Remove = []cluster.NodeID{"a"} })
}

func TestDelayedDeleteRemovesOnlyTheBytesThatWereMeant(t *testing.T) {
	old, pointer := weightstest.Noise(1, 2000), []byte(weightstest.Pointer)
	for name, c := range map[string]struct {
		before, after []byte // after is nil if the file is left alone
		deleted       bool
	}{
		"unchanged":            {old, nil, true},
		"copied again":         {old, old, true},
		"retrained, same size": {old, weightstest.Noise(2, 2000), false},
		"another size":         {old, weightstest.Noise(2, 3000), false},
		"still being copied":   {old, weightstest.Noise(2, 3000)[:len(old)], false},
		"corrupt, unchanged":   {pointer, nil, true},
		"corrupt, replaced":    {pointer, old, false},
	} {
		t.Run(name, func(t *testing.T) {
			inShop(t, func(s *shop) {
				var ordered bool // a machine of an earlier release deletes whatever it is told to
				s.configure = func(cfg *library.Config) {
					leader := cfg.Leader
					cfg.Leader = func(ctx context.Context, r library.Report) (library.Orders, error) {
						o, err := leader(ctx, r)
						ordered = ordered || len(o.Remove) > 0
						return o, err
					}
				}
				a := s.start("a", s.t.TempDir())
				s.write(a.path(), c.before)
				time.Sleep(10 * time.Second)
				a.stop()
				time.Sleep(time.Minute)
				s.orderRemoval()
				s.reads("a: will be deleted when this machine is back online")
				if c.after != nil {
					s.write(a.path(), c.after)
					if err := os.Chtimes(a.path(), time.Time{}, time.Unix(1, 0)); err != nil {
						s.t.Fatal(err)
					}
				}
				s.dispatcher.Reset() // another server leads by then
				a = s.start("a", a.dir)
				time.Sleep(10 * time.Second)
				a.stop()
				got, err := os.ReadFile(a.path())
				if deleted := err != nil; deleted != c.deleted || ordered != c.deleted || !deleted && !bytes.Equal(got, c.after) {
					s.t.Errorf("deleted: %t, ordered: %t, want %t", deleted, ordered, c.deleted)
				}
				if left := s.world().Model(lora).Remove; len(left) > 0 {
					s.t.Errorf("the order still stands for %v", left)
				}
			})
		})
	}
}

func TestFileReplacedWhileItsDeleteIsOnTheWayStays(t *testing.T) {
	inShop(t, func(s *shop) {
		dir, retrained := s.t.TempDir(), weightstest.Noise(2, 3000)
		at := filepath.Join(dir, lora.String())
		s.configure = func(cfg *library.Config) {
			leader := cfg.Leader
			cfg.Leader = func(ctx context.Context, r library.Report) (library.Orders, error) {
				o, err := leader(ctx, r)
				if len(o.Remove) > 0 {
					s.write(at, retrained)
				}
				return o, err
			}
		}
		s.write(at, weightstest.Noise(1, 2000))
		s.start("a", dir)
		s.reads("file looks valid")
		s.orderRemoval()
		time.Sleep(10 * time.Second)
		if got, err := os.ReadFile(at); !bytes.Equal(got, retrained) {
			s.t.Errorf("the new file is gone: %v", err)
		}
	})
}

func TestFileWithoutAChecksumYetIsDeletedOnlyWhileItsMachineStaysOnline(t *testing.T) {
	for _, online := range []bool{true, false} {
		inShop(t, func(s *shop) {
			report := library.Report{Holding: &catalogue.Holding{Copies: []catalogue.Copy{{ID: lora, Size: 9}}}}
			hear := func() library.Orders {
				o, err := s.dispatcher.Hear(s.world(), "a", report)
				if err != nil {
					s.t.Fatal(err)
				}
				return o
			}
			hear()
			if err := s.do(s.dispatcher.Tidy(s.world())[0]); err != nil {
				s.t.Fatal(err)
			}
			if !online {
				time.Sleep(time.Minute)
			}
			s.orderRemoval()
			if got := slices.Contains(hear().Remove, lora); got != online {
				s.t.Errorf("online: %t, ordered to delete: %t", online, got)
			}
		})
	}
}

func TestMachinesWithDifferentBytesConflictUntilOneIsChosen(t *testing.T) {
	inShop(t, func(s *shop) {
		s.file = weightstest.Noise(1, 2000)
		a, b := s.start("a", s.t.TempDir()), s.start("b", s.t.TempDir())
		s.write(a.path(), s.file)
		s.write(b.path(), weightstest.Noise(2, 2000))
		s.write(filepath.Join(b.dir, "loras/Film", lora.Name), s.file)
		s.write(filepath.Join(b.dir, "vae", lora.Name), weightstest.Noise(3, 2000))
		time.Sleep(10 * time.Second)
		s.reads("loras/grain.safetensors a and b have different files with this name. To see each machine's checksum")
		w := s.world()
		if told := dispatch.Attention(w); len(told) != 1 || told[0].Short != status.ModelNameConflict || strings.Contains(told[0].What, "more") {
			s.t.Errorf("the instructor is told %+v, want one conflict", told)
		}
		if w.Offline = map[cluster.NodeID]bool{"b": true}; len(dispatch.Conflicts(w)) > 0 {
			s.t.Error("an offline machine causes a conflict")
		}
		s.edit(lora, s.wanted)
		s.reads("loras/grain.safetensors a, b: verified")
	})
}

func TestModelThatTemplatesDisagreeOnIsNeverVerified(t *testing.T) {
	inShop(t, func(s *shop) {
		s.file = weightstest.Noise(1, 2000)
		s.write(s.start("a", s.t.TempDir()).path(), s.file)
		linked := func(found cluster.Ref) func(*catalogue.Model) {
			return func(m *catalogue.Model) {
				s.wanted(m)
				m.Sources = []catalogue.Source{{Template: "red", Link: m.Link}, {Template: "blue", Link: "https://example.org/grain", Size: m.Size, Found: found, NeedsProof: true}}
			}
		}
		s.edit(lora, linked(""))
		s.reads("the template blue has a different link for this name")
		s.edit(lora, linked(cluster.Ref(weightstest.Sum(s.file))))
		s.reads("a: verified")
		s.edit(lora, linked(cluster.Ref(weightstest.Sum(nil))))
		s.reads("the templates red and blue use this name for different files")
		s.reads("The template blue links to https://example.org/grain and can't run until this is resolved. To keep both files")
		m, found := s.dispatcher.View(s.world())[0], dispatch.Conflicts(s.world())
		if m.State != status.ModelConflict || m.Copies[0].State != status.ModelConflict || len(found) != 1 || found[0].Level != status.Fail {
			s.t.Errorf("the model is %+v, and the doctor finds %+v", m, found)
		}
		s.edit(lora, (*catalogue.Model).Overrule)
		s.reads("a: verified")
	})
}

func TestRequestedModelIsNotVerifiedUntilItIsSeenOnDiskAgain(t *testing.T) {
	for _, older := range []bool{false, true} {
		inShop(t, func(s *shop) {
			s.file = weightstest.Noise(1, 2000)
			s.older.Store(older)
			a := s.start("a", s.t.TempDir())
			s.edit(lora, s.wanted)
			s.reads("a: verified")
			if err := os.Remove(a.path()); err != nil {
				s.t.Fatal(err)
			}
			s.dispatcher.Confirm(lora)
			if state := s.dispatcher.View(s.world())[0].State; state != status.ModelChecking {
				s.t.Errorf("a deleted file is %s", state)
			}
			s.reads("a: verified")
			if _, err := os.Stat(a.path()); err != nil {
				s.t.Errorf("it is verified but not on disk: %v", err)
			}
		})
	}
}

func TestQualifiedNameLocatesOneFile(t *testing.T) {
	inShop(t, func(s *shop) {
		dir := s.t.TempDir()
		for _, folder := range []string{"loras", "loras/Film", "vae"} {
			s.write(filepath.Join(dir, folder, lora.Name), weightstest.Noise(1, 2000))
		}
		a := s.start("a", dir)
		for name, want := range map[string]string{lora.Qualified(): "loras", "Film/" + lora.Name: "loras/Film"} {
			if got := a.Locate(name); len(got) != 1 || got[0].Path != filepath.Join(dir, want, lora.Name) {
				s.t.Errorf("%s is at %v, want it in %s", name, got, want)
			}
		}
	})
}
