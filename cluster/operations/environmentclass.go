package operations

// Class is a node class that only this environment's ComfyUIs claim to have, so a job that needs it
// runs there. Machines of earlier releases do not claim it. It is worded to complete the scheduler's
// "waiting for a GPU that has the node".
func (e Environment) Class() string { return "packs of the " + e.Name + " environment" }
