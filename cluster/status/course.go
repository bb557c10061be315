package status

// Course is the current course. Dates are calendar days in the workshop's time zone, written as
// 2027-01-18, or "" if they aren't set.
type Course struct {
	Title string `json:"title"`
	Start string `json:"start"`
	End   string `json:"end"`

	Ended   int64  `json:"ended,omitempty"`    // when download-only access began
	LastDay string `json:"last_day,omitempty"` // of download-only access
	Due     bool   `json:"due,omitempty"`      // that day is over, and the course is being archived
	Problem string `json:"problem,omitempty"`  // why it hasn't been archived
	// NeedsBackups is set if the problem is that there is no backup target.
	NeedsBackups bool `json:"needs_backups,omitempty"`

	Shape     string `json:"shape"` // the class defaults
	FPS       int    `json:"fps"`
	FirstPage string `json:"first_page"`

	Archives int `json:"archives,omitempty"` // the number of archived courses

	// For the setup checklist.
	Scheduled bool `json:"scheduled,omitempty"` // the timetable has had a class in this course, or will
	Rehearsed bool `json:"rehearsed,omitempty"` // the last rehearsal was for this course, and passed
}
