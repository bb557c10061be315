package status

import "github.com/ahelme/comfyume/cluster"

// Classroom is what is between the instructor and the class, beside the jobs.
type Classroom struct {
	Handouts []Handout `json:"handouts"`         // the newest first
	Lesson   *Lesson   `json:"lesson,omitempty"` // that writes itself down now
	Said     []Said    `json:"said"`             // the newest first
	Told     int64     `json:"told,omitempty"`   // since when the class knows that its workspaces may be looked at, 0 = it does not
	Dailies  Dailies   `json:"dailies"`
}

// Night is when dailies are rendered, in milliseconds since 1970, and for how much.
type Night struct {
	From     int64  `json:"from"`
	Until    int64  `json:"until"`
	Budget   int64  `json:"budget"` // micro-units of Currency, or without one milliseconds of GPU time; 0 = no limit
	Currency string `json:"currency"`
}

// Dailies is the newest night, and what waits for one.
type Dailies struct {
	Night
	Spent     int64 `json:"spent"` // in the budget's unit
	Done      int64 `json:"done"`
	Failed    int64 `json:"failed"`
	Rendering int   `json:"rendering"`
	Waiting   int   `json:"waiting"`
	People    int   `json:"people"`   // whose dailies wait
	Expected  int64 `json:"expected"` // milliseconds of GPU time for those, judged by their drafts

	Followers int `json:"followers,omitempty"` // full renders that enter the queue after an earlier shot; not in Waiting
}

// Handout is a workflow that the instructor has sent to people.
type Handout struct {
	Number int64          `json:"number"`
	Name   string         `json:"name"`
	Note   string         `json:"note,omitempty"`
	To     []cluster.User `json:"to"` // empty = everybody
	Step   int64          `json:"step,omitempty"`
	Lesson string         `json:"lesson,omitempty"`
	Files  int            `json:"files"` // that it brings
	At     int64          `json:"at"`
	Actor  string         `json:"actor"`
	Opened []cluster.User `json:"opened"` // in the order in which they did
}

// Lesson makes each run of the instructor's the next handout.
type Lesson struct {
	Name  string `json:"name"`
	Since int64  `json:"since"`
	Steps int64  `json:"steps"`
}

// Said is a sentence that the instructor has said to people.
type Said struct {
	At    int64          `json:"at"` // names it
	Actor string         `json:"actor"`
	Text  string         `json:"text"`
	To    []cluster.User `json:"to"` // empty = everybody
}

// filled is c with empty lists in place of missing ones.
func (c Classroom) filled() Classroom {
	c.Handouts, c.Said = append([]Handout{}, c.Handouts...), append([]Said{}, c.Said...)
	for i := range c.Handouts {
		c.Handouts[i].To, c.Handouts[i].Opened = list(c.Handouts[i].To), list(c.Handouts[i].Opened)
	}
	for i := range c.Said {
		c.Said[i].To = list(c.Said[i].To)
	}
	return c
}
