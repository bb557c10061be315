package library_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/catalogue"
)

func TestModelWithoutALinkIsNamedUntilItHasASource(t *testing.T) {
	inShop(t, func(s *shop) {
		s.edit(lora, func(m *catalogue.Model) { m.Templates, m.Wanted = []string{"video", catalogue.OptionalIn("image")}, 1 })
		m := s.dispatcher.View(s.world())[0]
		if !m.NeedsLink || !strings.Contains(m.Cure, "--link") || !slices.Equal(m.Templates, []string{"video"}) || !slices.Equal(m.Optional, []string{"image"}) {
			s.t.Errorf("with no machine connected, the model is %+v", m)
		}
		if required, optional := s.world().WithoutLink("video"), s.world().WithoutLink("image"); !slices.Equal(required, []string{lora.String()}) || optional != nil {
			s.t.Errorf("without a link: %q of video, %q of image", required, optional)
		}
		if words, at := s.dispatcher.Arrival(s.world(), lora.Name); !strings.Contains(words, "no download link") || !at.IsZero() {
			s.t.Errorf("a participant reads %q, %s", words, at)
		}
		a := s.start("a", s.t.TempDir())
		s.write(a.path(), s.file)
		s.reads("a: matches the file on the first machine that had it")
		if s.dispatcher.View(s.world())[0].NeedsLink || s.world().WithoutLink("video") != nil {
			s.t.Error("a model that was copied by hand still needs a link")
		}
	})
}
