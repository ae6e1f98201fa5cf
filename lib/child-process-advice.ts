/** What the user should check if a child process can't start, hangs, or is killed. */
export const CHECK_POD_LIMITS =
  "Check that the pod has enough memory, CPU time, PIDs, and file descriptors, " +
  "and look for AppArmor denials on its node";
