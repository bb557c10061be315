package library_test

import (
	"io/fs"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ahelme/comfyume/roles/library"
	"github.com/ahelme/comfyume/roles/library/dispatch"
)

func TestModelThatComfyUICannotReadIsNotCalledValid(t *testing.T) {
	inShop(t, func(s *shop) {
		var denied atomic.Bool
		denied.Store(true)
		s.configure = func(c *library.Config) {
			c.CheckRead = func(string) error {
				if denied.Load() {
					return fs.ErrPermission
				}
				return nil
			}
		}
		a := s.start("a", s.t.TempDir())
		s.write(a.path(), s.file)
		s.reads("chmod -R a+rX")
		s.edit(lora, s.wanted)
		time.Sleep(time.Minute)
		s.reads("permission to read")
		if s.asked.Load() != 0 || !slices.Contains(a.Unfit(), lora.Name) {
			s.t.Errorf("%d downloads began; unfit: %q", s.asked.Load(), a.Unfit())
		}
		if words, _ := s.dispatcher.Arrival(s.world(), lora.Name); !strings.Contains(words, "chmod") {
			s.t.Errorf("a participant reads %q", words)
		}
		if problems := dispatch.Attention(s.world()); len(problems) != 1 || !strings.Contains(problems[0].Cure, "chmod") {
			s.t.Errorf("the instructor reads %+v", problems)
		}

		denied.Store(false)
		s.reads("a: verified")
		if len(a.Unfit()) != 0 || a.Denied(lora.Name) {
			s.t.Errorf("after chmod, unfit: %q", a.Unfit())
		}
		denied.Store(true)
		if !a.Denied(lora.Name) {
			s.t.Error("a change of permissions is not found on request")
		}
	})
}

func TestDownloadsWaitForTheModelsFolder(t *testing.T) {
	inShop(t, func(s *shop) {
		var unmounted atomic.Bool
		unmounted.Store(true)
		s.configure = func(c *library.Config) { c.Unavailable = unmounted.Load }
		s.edit(lora, s.wanted)
		a := s.start("a", s.t.TempDir())
		time.Sleep(time.Minute)
		if all := s.reads("a: waiting for the models folder"); s.asked.Load() != 0 || strings.Contains(all, "--models-dir") {
			s.t.Errorf("%d downloads began, and people read %q", s.asked.Load(), all)
		}

		s.configure = nil // The waiting machine must not hold up another.
		b := s.start("b", s.t.TempDir())
		s.reads("a: waiting for the models folder")
		for len(s.dispatcher.Sound(s.world(), lora)) == 0 {
			time.Sleep(time.Second)
		}
		unmounted.Store(false)
		s.reads("a, b: verified")
		s.have(a, b)
	})
}
