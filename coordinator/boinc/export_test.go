package boinc

// NoticesPath is the address that the scheduler gives a client.
var NoticesPath = noticesPath
