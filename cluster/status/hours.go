package status

// RentedHours is the machine time that the rest of the timetable asks for.
type RentedHours struct {
	Periods []RentedPeriod `json:"periods"`
	Millis  int64          `json:"millis"` // summed over all machines
	Cost    Sums           `json:"cost"`   // empty if no price is known
	Words   string         `json:"words"`  // the total and its cost, with any warning
	// Warning is the part of Words about a warm-up that has no end of class.
	Warning string `json:"warning,omitempty"`
}

// RentedPeriod is the time from a warm-up to the end of its class, or to its next warm-up.
type RentedPeriod struct {
	From     int64  `json:"from"`
	Until    int64  `json:"until"`
	Machines int64  `json:"machines"`
	Words    string `json:"words"`
}
