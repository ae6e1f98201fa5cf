# The fields of statuses that are new since the last release, written by hand.
speakerstatus:
  otherNodeAddresses: [192.0.2.2, "2001:db8::2"]
  checkedAddresses: ["2001:db8::10"]
