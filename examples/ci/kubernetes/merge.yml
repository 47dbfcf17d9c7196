# One verdict for the shards. Start it when they have ended, whether or not they passed, as run.sh does.
apiVersion: batch/v1
kind: Job
metadata:
  name: RUN_NAME-merge
spec:
  activeDeadlineSeconds: 1800
  backoffLimit: 0
  podFailurePolicy:
    rules:
      - action: Ignore
        onPodConditions:
          - type: DisruptionTarget
            status: "True"
  template:
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        seccompProfile: { type: RuntimeDefault }
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
      containers:
        - name: growler
          image: GROWLER_IMAGE
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
          args: [merge, /results/RUN_NAME/shards, --out, /results/RUN_NAME/merged]
          volumeMounts:
            - { name: results, mountPath: /results }
      volumes:
        - name: results
          persistentVolumeClaim: { claimName: growler-results }
