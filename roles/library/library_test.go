package library_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/hub"
	"github.com/ahelme/comfyume/cluster/weights/weightstest"
	"github.com/ahelme/comfyume/roles/library"
	"github.com/ahelme/comfyume/roles/library/dispatch"
)

func TestOneFetchFromOutsideServesAllWhileItComes(t *testing.T) {
	inShop(t, func(s *shop) {
		a := s.start("a", s.t.TempDir())
		s.edit(lora, s.wanted)
		s.reads("kB/s")
		b, c := s.start("b", s.t.TempDir()), s.start("c", s.t.TempDir())
		time.Sleep(5 * time.Second)
		sydney := s.world()
		sydney.TimeZone = cluster.TimeZoneNamed("Australia/Sydney")
		words, at := s.dispatcher.Arrival(sydney, lora.Name)
		if !strings.HasSuffix(words, "% of grain.safetensors and should be ready at about "+at.UTC().Add(11*time.Hour).Format("15:04")) || s.dispatcher.View(s.world())[0].Copies[2].Have == 0 {
			s.t.Errorf("who waits reads %q, of %+v", words, s.dispatcher.View(s.world()))
		}
		if _, err := os.Stat(a.path()); err == nil {
			s.t.Error("it has its name before it is whole")
		}
		s.dispatcher.Reset() // another node leads
		s.reads("a, b, c: verified")
		s.have(a, b, c)
		if off := time.Since(at).Abs(); off > 15*time.Second {
			s.t.Errorf("the time was wrong by %s", off)
		}
	})
}

func TestMachinesOnOneShareFetchOnce(t *testing.T) {
	inShop(t, func(s *shop) {
		share := filepath.Join(s.t.TempDir(), "sfs")
		a := s.start("a", share)
		s.start("b", share)
		s.edit(lora, s.wanted)
		s.reads("the models folder is missing or the agent cannot write to it. Mount")
		s.write(filepath.Join(share, "mounted"), nil)
		s.reads("a, b: verified")
		s.have(a)
	})
}

func TestAnotherGoesOnWhenTheFetchingMachineDies(t *testing.T) {
	inShop(t, func(s *shop) {
		a := s.start("a", s.t.TempDir())
		s.edit(lora, s.wanted)
		s.reads("kB/s")
		b := s.start("b", s.t.TempDir())
		time.Sleep(6500 * time.Millisecond)
		a.stop()
		s.reads("b: verified")
		s.have(b)
	})
}

// Without a digest nothing else would find the zeros.
func TestWhatAPowerCutLostComesAgain(t *testing.T) {
	inShop(t, func(s *shop) {
		a := s.start("a", s.t.TempDir())
		s.edit(lora, func(m *catalogue.Model) { m.Link, m.Wanted = "https://example.net/grain", 1 })
		s.reads("kB/s")
		a.stop()
		part, _ := os.ReadFile(a.path() + ".part")
		clear(part[4096:8192])
		s.write(a.path()+".part", part)
		a, b := s.start("a", a.dir), s.start("b", s.t.TempDir())
		s.reads("a, b: matches the file on the first machine that had it (the source provides no checksum)")
		s.have(a, b)
	})
}

func TestSourcesThatPassAreWaitedOut(t *testing.T) {
	for words, answer := range map[string]func(int64) (bool, error){
		"the download has stalled. The download will be retried automatically": func(n int64) (bool, error) { return n <= 9, nil },
		"the download source is temporarily limiting downloads": func(int64) (bool, error) {
			if time.Now().Minute() < 2 {
				return false, hub.Later(2 * time.Minute)
			}
			return false, nil
		},
	} {
		inShop(t, func(s *shop) {
			s.answer = answer
			a := s.start("a", s.t.TempDir())
			s.edit(lora, s.wanted)
			s.reads(words)
			s.reads("a: verified")
			if s.have(a); s.asked.Load() > 12 {
				s.t.Errorf("it was asked %d times", s.asked.Load())
			}
		})
	}
}

func TestServerWithoutRanges(t *testing.T) {
	inShop(t, func(s *shop) {
		s.noRanges = true
		a := s.start("a", s.t.TempDir())
		s.edit(lora, s.wanted)
		s.reads("a: verified")
		s.have(a)
	})
}

func TestWhatCannotBeHadLeavesNothingAndIsNotTriedForEver(t *testing.T) {
	for words, spoil := range map[string]func(*shop){
		"SHA-256 checksum does not match. Add a download link": func(s *shop) { s.file[500] ^= 1 },
		"accept a licence. Accept the model's terms at https://example.net/grain": func(s *shop) {
			s.answer = func(int64) (bool, error) { return false, catalogue.Gated }
		},
	} {
		inShop(t, func(s *shop) {
			s.edit(lora, s.wanted)
			spoil(s)
			a := s.start("a", s.t.TempDir())
			s.reads(words)
			time.Sleep(2 * time.Minute)
			left, _ := os.ReadDir(filepath.Dir(a.path()))
			if told := dispatch.Attention(s.world()); len(left) > 0 || s.asked.Load() > 3 || len(told) != 1 {
				s.t.Errorf("%v is left after %d requests; the instructor reads %v", left, s.asked.Load(), told)
			}
			s.edit(lora, func(m *catalogue.Model) { s.answer = nil; s.wanted(m) })
			s.reads("a: verified")
		})
	}
}

func TestCancelFreesTheSpace(t *testing.T) {
	inShop(t, func(s *shop) {
		a := s.start("a", s.t.TempDir())
		s.edit(lora, s.wanted)
		s.reads("kB/s")
		s.edit(lora, func(m *catalogue.Model) { m.Wanted = 0 })
		time.Sleep(5 * time.Second)
		if left, _ := os.ReadDir(filepath.Dir(a.path())); len(left) > 0 {
			s.t.Errorf("%v is left", left)
		}
	})
}

func TestHandCopiedModelTravelsWithinTheLimitWhenItsMachineIsBack(t *testing.T) {
	inShop(t, func(s *shop) {
		s.file = weightstest.Noise(1, 12e6)
		a := s.start("a", s.t.TempDir())
		s.write(a.path(), s.file)
		s.reads("a: file looks valid (no checksum available)")
		s.edit(lora, func(m *catalogue.Model) { m.Wanted = 1 })
		s.reads("a: matches the file on the first machine that had it")
		a.stop()
		time.Sleep(time.Minute)
		b := s.start("b", s.t.TempDir())
		s.reads("b: no download link for this model, and no online machine has a copy. Add a download link")
		began := time.Now()
		_ = s.do(&catalogue.SetTerms{Terms: catalogue.Terms{Rate: 1e6}})
		s.start("a", a.dir)
		s.reads("a, b: matches the file on the first machine that had it")
		if s.have(b); time.Since(began) < 11*time.Second {
			s.t.Errorf("12 MB came in %s", time.Since(began))
		}
	})
}

func TestPointerIsKeptFromJobsAndReplaced(t *testing.T) {
	inShop(t, func(s *shop) {
		dir := s.t.TempDir()
		s.write(filepath.Join(dir, lora.String()), []byte(weightstest.Pointer))
		a := s.start("a", dir)
		if got := a.Unfit(); len(got) != 1 || got[0] != lora.Name {
			s.t.Errorf("unfit at the start: %v", got)
		}
		s.edit(lora, s.known)
		s.reads("a Git LFS pointer, not the model. To download it again: comfyume-agent model download loras/grain.safetensors")
		s.edit(lora, s.wanted)
		s.reads("a: verified")
		if s.have(a); len(a.Unfit()) > 0 {
			s.t.Error("it is still unfit")
		}
	})
}

func TestAnotherModelOfTheSameNameIsUsedAndNeverLost(t *testing.T) {
	inShop(t, func(s *shop) {
		a, theirs := s.start("a", s.t.TempDir()), weightstest.Noise(2, 999)
		s.write(a.path(), theirs)
		s.edit(lora, s.known)
		s.reads("the copy on a is not the expected file. If this is the file you want")
		s.edit(lora, s.wanted)
		s.reads("a: verified")
		aside, _ := filepath.Glob(a.path() + ".replaced-*")
		if got, _ := os.ReadFile(strings.Join(aside, "")); !bytes.Equal(got, theirs) || !a.stale.Load() {
			s.t.Errorf("set aside: %v; ComfyUI unloads the old one: %t", aside, a.stale.Load())
		}
	})
}

func TestFileThatGrowsWhileItIsRead(t *testing.T) {
	inShop(t, func(s *shop) {
		id, dir := catalogue.ID{Folder: "loras", Name: "a.pt"}, s.t.TempDir()
		a := s.start("a", dir)
		a.rendering.Store(true) // so reading takes its time
		for n := 2 << 20; n <= len(s.file); n += 8 << 10 {
			synctest.Wait()
			s.write(filepath.Join(dir, id.String()), s.file[:n])
			time.Sleep(50 * time.Millisecond)
			if all := s.dispatcher.View(s.world()); len(all) > 0 && all[0].Copies[0].SHA256 != "" {
				s.t.Fatal("a part of it has a digest")
			}
		}
		s.edit(id, s.known)
		s.reads("a: verified")
	})
}

// Half of them happen on the disk, which changes no time of the file: only a verify finds those.
func TestFlippedBitsAreFound(t *testing.T) {
	inShop(t, func(s *shop) {
		s.file = weightstest.Noise(1, 100_000)
		a, dice, found := s.start("a", s.t.TempDir()), rand.New(rand.NewPCG(1, 7)), 0
		s.edit(lora, s.known)
		put := func(raw []byte, at int64) {
			s.write(a.path(), raw)
			_ = os.Chtimes(a.path(), time.Time{}, time.Unix(at, 0))
		}
		for i := range int64(100) {
			put(s.file, 2*i+1)
			s.reads("a: verified")
			bad := bytes.Clone(s.file)
			bad[dice.IntN(len(bad))] ^= 1 << dice.IntN(8)
			if put(bad, 2*i+1+i%2); i%2 == 0 {
				s.edit(lora, func(m *catalogue.Model) { m.Verify++ })
			}
			s.reads("To download it again")
			found += len(a.Unfit())
		}
		fmt.Printf("models flipped_found=%d/100\n", found)
		if a.stop(); found != 100 || len(s.start("a", a.dir).Unfit()) != 1 {
			s.t.Error("jobs could load a damaged file, if only after a restart")
		}
	})
}

func TestRemovingMeansWhatIsThereNow(t *testing.T) {
	inShop(t, func(s *shop) {
		a, own := s.start("a", s.t.TempDir()), catalogue.ID{Owner: "ann", Folder: "vae", Name: "mine.safetensors"}
		s.write(a.path(), s.file)
		s.reads("file looks valid")
		s.edit(own, s.wanted)
		s.reads("ann:vae/mine.safetensors a: verified")
		theirs := filepath.Join(a.dir, "vae/gw-files/*-ann/saved/mine.safetensors")
		if found, _ := filepath.Glob(theirs); len(found) != 1 || s.asked.Load() > 0 {
			s.t.Fatalf("it is at %v, after %d requests for what the machine had", found, s.asked.Load())
		}
		_ = s.do(&catalogue.Put{Model: s.world().Model(own), Drop: true})
		s.edit(lora, func(m *catalogue.Model) { s.known(m); m.Remove = []cluster.NodeID{"a"} })
		s.reads("not on any machine")
		time.Sleep(5 * time.Second)
		s.write(a.path(), s.file)
		s.reads("grain.safetensors a: verified")
		if found, _ := filepath.Glob(theirs); len(found) > 0 {
			s.t.Errorf("%v is left", found)
		}
	})
}

func TestHalfADownloadElsewhereDoesNotCountForTheModel(t *testing.T) {
	inShop(t, func(s *shop) {
		dir := s.t.TempDir()
		s.write(filepath.Join(dir, lora.String()), s.file)
		s.write(filepath.Join(dir, "downloads", lora.Name), s.file[:999])
		if got := s.start("a", dir).Unfit(); len(got) > 0 {
			s.t.Errorf("%v is unfit", got)
		}
	})
}

func TestNeitherSlowLinksOfAParticipantNorALiarHoldTheWorkshopsModelUp(t *testing.T) {
	inShop(t, func(s *shop) {
		for _, name := range []string{"1.safetensors", "2.safetensors"} {
			s.edit(catalogue.ID{Owner: "ann", Folder: "vae", Name: name}, func(m *catalogue.Model) { m.Link, m.Wanted = "https://example.net/slow", 1 })
		}
		hear := func(node cluster.NodeID, says ...library.Progress) library.Orders {
			w := s.world()
			w.Drained = map[cluster.NodeID]bool{"b": node == "b"} // so it is ordered nothing
			o, _ := s.dispatcher.Hear(w, node, library.Report{Holding: &catalogue.Holding{}, Fetches: says})
			return o
		}
		s.edit(lora, s.wanted)
		hear("b", library.Progress{ID: lora, From: library.Outside})
		time.Sleep(5 * time.Second)
		if got := hear("a").Fetch[2]; got.ID != lora || got.From != library.Outside {
			s.t.Errorf("the order is %+v", got)
		}
	})
}

func TestDrainedMachineSaysWhyNothingComes(t *testing.T) {
	inShop(t, func(s *shop) {
		s.drained.Store(true)
		a := s.start("a", s.t.TempDir())
		s.edit(lora, s.wanted)
		s.reads("a is not accepting new jobs, so its downloads are paused. comfyume-agent node drain --undo a")
		s.drained.Store(false)
		s.reads("a: verified")
		s.have(a)
	})
}
