package cure

// EnterConnection is the fix for a saved connection that a server can't decrypt.
const EnterConnection Cure = "On the Connections page, choose *Edit* and enter the details again."
