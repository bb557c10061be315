package signin

import (
	"time"

	"github.com/ahelme/comfyume/cluster/people"
)

// A projector pass opens the screening playlist and signs nobody in. In the table it counts as a
// session of whoever asked for it.
const projector people.PassKind = "projector"

// ProjectorLife is how long a projector pass lasts.
const ProjectorLife = 4 * time.Hour

// NewProjector makes a projector pass. If by is a dashboard tab, the pass ends when that tab signs out.
// Otherwise it ends with all sessions of the instructor or assistant who asked.
func (s *SignIn) NewProjector(by Identity) (text string, until time.Time, err error) {
	p, _, err := s.give(s.staffName(by), projector, ProjectorLife)
	if err != nil {
		return "", time.Time{}, err
	}
	if by.OfTab() {
		p.ID = by.by.ID
	}
	text, err = s.write(p)
	return text, time.UnixMilli(p.Until), err
}

// CheckProjector returns nil if text is a projector pass that is still valid.
func (s *SignIn) CheckProjector(text string) error {
	_, _, err := s.valid(text, projector)
	return err
}
