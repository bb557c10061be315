package library_test

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/weights/weightstest"
	"github.com/ahelme/comfyume/roles/library"
	"github.com/ahelme/comfyume/roles/library/dispatch"
)

// rent starts a machine that has mounted a volume's models folder.
func (s *shop) rent(name cluster.NodeID, volume string) *machine {
	s.configure = func(c *library.Config) { c.Volume, c.Memory = volume, filepath.Join(s.t.TempDir(), "memory") }
	return s.start(name, volume)
}

func (s *shop) release(name cluster.NodeID, m *machine) {
	time.Sleep(5 * time.Second)
	m.stop()
	s.dispatcher.Reset()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.table.Left(name)
}

func (s *shop) replacing(m *catalogue.Model) {
	s.wanted(m)
	m.Replace = s.dispatcher.UnusableOriginal(s.world(), *m).Modified
}

// rewrite also changes the modification time, which a quick test otherwise might not.
func (s *shop) rewrite(path string, content []byte) {
	s.write(path, content)
	if err := os.Chtimes(path, time.Time{}, time.Now()); err != nil {
		s.t.Fatal(err)
	}
}

func (s *shop) expectFile(path string, want []byte) {
	s.t.Helper()
	if got, err := os.ReadFile(path); !bytes.Equal(got, want) {
		s.t.Errorf("%s has %d bytes, want %d: %v", path, len(got), len(want), err)
	}
}

func (s *shop) expectNoDownload() {
	s.t.Helper()
	if n := s.asked.Load(); n > 0 {
		s.t.Errorf("the link got %d requests", n)
	}
}

func TestV1ModelIsVerifiedOnceAndUsedInPlace(t *testing.T) {
	inShop(t, func(s *shop) {
		volume := s.t.TempDir()
		original := filepath.Join(volume, "shared", lora.String())
		s.write(original, s.file)
		s.write(filepath.Join(volume, "user/user001/loras/private.safetensors"), s.file)
		s.edit(lora, s.wanted)
		s.volumeBusy.Store(true) // Nothing can be read.
		a := s.rent("a", volume)
		s.reads("a: verifying checksum before its first use")
		if !slices.Contains(a.Unfit(), lora.Name) {
			s.t.Error("jobs may load the file before it is verified")
		}
		s.volumeBusy.Store(false)
		if all := s.reads("a: verified"); strings.Count(all, "\n") != 1 || len(a.Unfit()) > 0 {
			s.t.Errorf("the models are %q, and %q are withheld", all, a.Unfit())
		}
		s.release("a", a)
		s.reads("the shared volume: verified when it was last mounted")

		s.volumeBusy.Store(true)
		b := s.rent("b", volume)
		s.reads("b: verified")
		if at := b.Locate(lora.Name); len(at) != 1 || at[0].Path != original || b.HasRead(at[0]) || len(b.Unfit()) > 0 {
			s.t.Errorf("the model is at %v, and %q are withheld", at, b.Unfit())
		}
		s.release("b", b)

		s.rewrite(original, weightstest.Noise(2, 3<<20))
		s.volumeBusy.Store(false)
		s.rent("c", volume)
		s.reads("c: the file's SHA-256 checksum does not match")
		if entries, err := os.ReadDir(volume); len(entries) != 2 {
			s.t.Errorf("the volume has %v: %v", entries, err)
		}
		s.expectNoDownload()
	})
}

func TestUnusableOriginalStaysUntilTheInstructorReplacesIt(t *testing.T) {
	for _, c := range []struct {
		name, folder string
		content      []byte
		filesAfter   int
	}{
		{"truncated", "shared", weightstest.Noise(1, 3<<20)[:1<<20], 1},
		{"truncated in our layout", "", weightstest.Noise(1, 3<<20)[:1<<20], 1},
		{"another version", "shared", weightstest.Noise(2, 3<<20), 2},
		{"another size", "", weightstest.Noise(2, 1<<20), 2},
	} {
		t.Run(c.name, func(t *testing.T) {
			inShop(t, func(s *shop) {
				volume := s.t.TempDir()
				original := filepath.Join(volume, c.folder, lora.String())
				s.write(original, c.content)
				s.edit(lora, s.wanted)
				for _, name := range []cluster.NodeID{"a", "b"} {
					m := s.rent(name, volume)
					for range 30 {
						if time.Sleep(time.Second); !slices.Contains(m.Unfit(), lora.Name) {
							s.t.Fatal("jobs may load the file")
						}
					}
					s.reads("Your file stays")
					s.release(name, m)
				}
				if p := dispatch.Attention(s.world()); len(p) != 1 || !condition.ModelOriginalUnusable.Is(p[0]) {
					s.t.Errorf("between rentals, the problems are %+v", p)
				}
				s.expectFile(original, c.content)
				s.expectNoDownload()

				s.edit(lora, s.replacing)
				s.reads("will be replaced when a machine next mounts it")
				s.rent("c", volume)
				s.reads("c: verified")
				s.expectFile(original, s.file)
				time.Sleep(5 * time.Second)
				if entries, _ := os.ReadDir(filepath.Dir(original)); len(entries) != c.filesAfter {
					s.t.Errorf("the folder has %v", entries)
				}
			})
		})
	}
}

func TestFileThatAppearsOnTheVolumeDuringADownloadStays(t *testing.T) {
	inShop(t, func(s *shop) {
		a := s.rent("a", s.t.TempDir())
		s.edit(lora, s.wanted)
		s.reads("kB/s")
		s.write(a.path(), s.file[:5000])
		time.Sleep(time.Minute)
		s.reads("Your file stays")
		s.expectFile(a.path(), s.file[:5000])
	})
}

func TestOriginalUnderAnotherNameIsLinkedNotCopied(t *testing.T) {
	inShop(t, func(s *shop) {
		volume := s.t.TempDir()
		original := filepath.Join(volume, "shared/checkpoints/renamed.safetensors")
		s.write(original, s.file)
		s.edit(lora, s.wanted)
		s.volumeBusy.Store(true)
		a := s.rent("a", volume)
		time.Sleep(time.Minute)
		s.volumeBusy.Store(false)
		s.reads("grain.safetensors a: verified")
		first, _ := os.Stat(original)
		if second, err := os.Stat(a.path()); !os.SameFile(first, second) {
			s.t.Errorf("the two names are not one file: %v", err)
		}
		s.have(a)
		s.expectNoDownload()
	})
}

func TestRemovalBetweenRentalsOnlyDeletesTheSameFile(t *testing.T) {
	for _, replacement := range [][]byte{nil, weightstest.Noise(2, 5001)} {
		inShop(t, func(s *shop) {
			volume := s.t.TempDir()
			original := filepath.Join(volume, "shared", lora.String())
			s.write(original, s.file)
			s.release("a", s.rent("a", volume))
			s.edit(lora, func(m *catalogue.Model) { m.Remove = []cluster.NodeID{catalogue.SharedVolume} })
			s.reads("will be deleted when a machine next mounts it")
			if replacement != nil {
				s.write(original, replacement)
			}
			s.rent("b", volume)
			time.Sleep(time.Minute)
			s.expectFile(original, replacement)
			if row := s.world().Model(lora); len(row.Remove) > 0 {
				s.t.Errorf("the order still applies to %v", row.Remove)
			}
		})
	}
}

func TestMachinesOnOneVolumeShareADownloadAndItsChecksum(t *testing.T) {
	inShop(t, func(s *shop) {
		volume := s.t.TempDir()
		s.volumeBusy.Store(true)
		a, b := s.rent("a", volume), s.rent("b", volume)
		s.edit(lora, s.wanted)
		s.reads("a, b: verified")
		s.have(a, b)
	})
}

func TestConsentOnlyCoversTheFileThatWasShown(t *testing.T) {
	inShop(t, func(s *shop) {
		a := s.rent("a", s.t.TempDir())
		s.write(a.path(), weightstest.Noise(2, 5001))
		s.edit(lora, s.known)
		s.reads("Your file stays")
		s.edit(lora, s.replacing)
		s.reads("kB/s")
		s.rewrite(a.path(), s.file[:5000])
		time.Sleep(time.Minute)
		s.expectFile(a.path(), s.file[:5000])
	})
}

func TestAnotherProgramsPartFileStays(t *testing.T) {
	inShop(t, func(s *shop) {
		a := s.rent("a", s.t.TempDir())
		s.write(a.path()+".part", []byte("hers"))
		s.edit(lora, s.wanted)
		s.reads("a: verified")
		s.expectFile(a.path()+".part", []byte("hers"))
	})
}

func TestRemovingACopyLeavesTheOriginalBehindIt(t *testing.T) {
	inShop(t, func(s *shop) {
		volume := s.t.TempDir()
		original := filepath.Join(volume, "shared", lora.String())
		s.rewrite(original, s.file)
		s.write(filepath.Join(volume, lora.String()), s.file)
		a := s.rent("a", volume)
		time.Sleep(time.Minute)
		s.edit(lora, func(m *catalogue.Model) { m.Remove = []cluster.NodeID{"a"} })
		time.Sleep(time.Minute)
		s.expectFile(a.path(), nil)
		s.expectFile(original, s.file)
	})
}
